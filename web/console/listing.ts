// Listing: a list of keys, which Console.ListKeys returns in small steps. So a large store neither blocks the member
// nor fills the page.
import { say } from "../common/page";
import { type Bytes, query } from "./api";
import { overview, permittedParts, rangeOfPrefix, requestFor } from "./cluster";
import { button, note, redraw, refresh } from "./view";

export interface Entry {
  key: Bytes;
  isPrefix: boolean;
  keys: number;
  size: number;
  createRevision: number;
  modRevision: number;
  lease?: string;
}
interface ListKeysResponse {
  entries?: Record<string, string>[];
  next?: string;
}

// A step that examines 10,000 keys takes the member as long as this many small requests.
const COST_OF_FULL_STEP = 6;

// Appends an entry of a response. If it has the same prefix as the last entry, adds its counts to that entry instead.
function append(entries: Entry[], listed: Record<string, string>) {
  const key = atob(listed.key);
  if (entries.at(-1)?.key !== key) {
    entries.push({
      key,
      isPrefix: Boolean(listed.is_prefix),
      keys: 0,
      size: 0,
      createRevision: Number(listed.create_revision),
      modRevision: Number(listed.mod_revision),
      lease: listed.lease,
    });
  }
  entries.at(-1)!.keys += Number(listed.keys);
  entries.at(-1)!.size += Number(listed.size ?? 0);
}

export class Listing {
  entries: Entry[] = [];
  state: "loading" | "complete" | "cut" = "loading";
  private loadedFor = "";
  private loads = 0;

  // `options` are fields of the request. The listing contains only keys that the user may read.
  constructor(
    readonly prefix: Bytes,
    public options: object,
    private limit = 100,
  ) {}

  // Loads the entries again, unless they cannot have changed. Returns the cost (view.ts).
  async update(signal: AbortSignal): Promise<number> {
    const wanted = JSON.stringify([overview.revision, this.limit, this.options]);
    if (wanted === this.loadedFor) {
      return 0;
    }
    const load = ++this.loads;
    const entries: Entry[] = [];
    let cost = 0;
    for (const part of permittedParts(rangeOfPrefix(this.prefix), "READ")) {
      const request = { ...requestFor(part), ...this.options };
      while (request.key && entries.length <= this.limit) {
        const response = await query<ListKeysResponse>("console/keys", request);
        cost += response.next ? COST_OF_FULL_STEP : 1;
        if (signal.aborted || load !== this.loads) {
          return cost;
        }
        response.entries?.forEach((listed) => append(entries, listed));
        request.key = response.next ?? "";
        if (this.state === "loading") {
          this.entries = entries.slice(0, this.limit);
          redraw();
        }
      }
    }
    this.entries = entries.slice(0, this.limit);
    this.state = entries.length > this.limit ? "cut" : "complete";
    this.loadedFor = wanted;
    return cost;
  }

  // Ends a running update().
  cancel() {
    this.loads++;
  }

  // Returns the line below the entries. `ifEmpty` is its text if there are none.
  footer(ifEmpty: string, subject: string) {
    if (this.state === "cut") {
      const showMore = () => {
        this.limit *= 2;
        refresh();
      };
      return button(say("Show more", "显示更多"), showMore, subject);
    }
    return this.state === "loading"
      ? note(say("Loading…", "正在加载…"))
      : this.entries.length === 0 && note(ifEmpty);
  }
}
