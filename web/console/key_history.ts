// KeyHistory: one key with all its revisions that are not compacted, and the difference that each revision has made.
import { html, say } from "../common/page";
import { deleteKeys, putKey } from "./actions";
import { type Bytes, query, readKey } from "./api";
import { mayWrite, overview, permittedParts, rangeOfKey } from "./cluster";
import { diff, type Piece } from "./diff";
import { formatBytes, formatNumber, hexOf, lineOf, textOf } from "./format";
import { button, BYTES_PER_REQUEST, note, refresh } from "./view";

interface Change {
  revision: string;
  version?: string; // missing if the key was deleted
}
interface HistoryResponse {
  changes?: Change[];
  more?: boolean;
  compacted?: string;
}
// A change with its value, and the difference to the change before it.
interface Comparison {
  change: Change;
  previous?: Change;
  value?: Bytes;
  lease?: string;
  pieces: Piece[];
}

const MOST_SHOWN_BYTES = 64_000;
const shownText = (value: Bytes = "") => textOf(value.slice(0, MOST_SHOWN_BYTES));

export class KeyHistory {
  private changes?: Change[];
  private hasMore = false;
  private pages = 1;
  private chosen?: string; // the revision that the user has chosen; the default is the newest
  private shown?: Comparison;
  private loadedFor = "";

  constructor(readonly key: Bytes) {}

  // Loads the changes again, unless they cannot have changed. Returns the cost (view.ts).
  async update(): Promise<number> {
    const wanted = JSON.stringify([overview.revision, overview.compacted, this.pages, this.chosen]);
    if (wanted === this.loadedFor || !this.mayRead()) {
      return 0;
    }
    const changes: Change[] = [];
    let response: HistoryResponse = { more: true };
    for (let page = 0; page < this.pages && response.more; page++) {
      response = await query("console/history", { key: btoa(this.key), before: changes.at(-1)?.revision });
      changes.push(...(response.changes ?? []));
    }
    const chosen = changes.findIndex(({ revision }) => revision === this.chosen);
    const [change, previous] = changes.slice(Math.max(0, chosen));
    const bytes = await this.compare(change, previous, Number(response.compacted ?? 0));
    [this.changes, this.hasMore, this.loadedFor] = [changes, Boolean(response.more), wanted];
    return 3 * this.pages + bytes / BYTES_PER_REQUEST;
  }

  private mayRead = () => permittedParts(rangeOfKey(this.key), "READ").length > 0;

  // Reads the values of two changes, unless they are shown already. Returns the number of bytes that were read.
  private async compare(change: Change | undefined, previous: Change | undefined, compacted: number) {
    if (
      change?.revision === this.shown?.change.revision &&
      previous?.revision === this.shown?.previous?.revision
    ) {
      return 0;
    }
    const read = (each?: Change) =>
      each?.version ? readKey(this.key, Math.max(Number(each.revision), compacted)) : undefined;
    const [after, before] = await Promise.all([read(change), read(previous)]);
    const pieces = diff(shownText((previous ? before : after)?.value), shownText(after?.value));
    this.shown = change && { change, previous, ...after, pieces };
    return (after?.value.length ?? 0) + (before?.value.length ?? 0);
  }

  render() {
    const isLive = Boolean(this.changes?.[0]?.version) && mayWrite(rangeOfKey(this.key));
    // The dialog begins with the shown value, so the user can restore an old revision.
    const edit = async () => {
      const isNewest = this.shown?.change.revision === this.changes?.[0].revision;
      const lease = isNewest ? this.shown?.lease : (await readKey(this.key))?.lease;
      putKey({ key: this.key, value: this.shown?.value ?? "", lease });
    };
    return html(
      "section",
      { class: "history", "data-id": this.key },
      html(
        "div",
        { class: "heading" },
        html("h2", { class: "key" }, lineOf(this.key)),
        isLive && button(say("Edit", "编辑"), edit, "", ""),
        isLive && button(say("Delete", "删除"), () => deleteKeys(this.key, false), "", ""),
      ),
      ...(this.shown ? [...this.renderValue(this.shown), this.renderChanges()] : [note(this.whyEmpty())]),
    );
  }

  private whyEmpty(): string {
    if (!this.mayRead()) {
      return say("Your roles do not permit you to read this key.", "你的角色无权读取这个键。");
    }
    return this.changes
      ? say("This key does not exist, and has no history.", "这个键不存在，也没有历史。")
      : say("Loading…", "正在加载…");
  }

  private renderValue({ change, previous, value, lease, pieces }: Comparison) {
    const facts = [
      say("Revision ", "修订号 ") + formatNumber(change.revision),
      value === undefined ? say("deleted", "已删除") : formatBytes(value.length),
      lease && say("lease ", "租约 ") + hexOf(lease),
      (value?.length ?? 0) > MOST_SHOWN_BYTES &&
        say("only the first 64 kB are shown and compared", "只显示和比较前 64 kB"),
    ];
    const box = (look: string, ...children: (Node | string)[]) =>
      html("pre", { class: look, tabindex: 0 }, ...children);
    const earlier = formatNumber(previous?.revision);
    const differs = pieces.some(({ kind }) => kind !== "same");
    const heading = differs
      ? say(`Changes since revision ${earlier}`, `与修订号 ${earlier} 相比的变化`)
      : say(`This text is the same as in revision ${earlier}.`, `这段文本与修订号 ${earlier} 相同。`);
    const marked = pieces.map(({ kind, text }) => (kind === "same" ? shorten(text) : html(kind, {}, text)));
    return [
      note(facts.filter(Boolean).join(" · ")),
      value !== undefined &&
        box("value", pieces.map(({ kind, text }) => (kind === "del" ? "" : text)).join("")),
      previous && note(heading),
      differs && box("diff", ...marked),
    ];
  }

  private renderChanges() {
    const choose = (revision: string) => () => {
      this.chosen = revision === this.changes![0].revision ? undefined : revision;
      refresh();
    };
    const showMore = () => {
      this.pages++;
      refresh();
    };
    const items = (this.changes ?? []).map(({ revision, version }) =>
      html(
        "button",
        {
          "data-id": revision,
          "aria-pressed": String(revision === this.shown?.change.revision),
          onclick: choose(revision),
        },
        formatNumber(revision),
        !version && say(" deleted", " 已删除"),
      ),
    );
    return html(
      "div",
      {},
      note(say("All revisions since the last compaction", "上次压缩以来的所有修订")),
      html(
        "div",
        { class: "revisions" },
        ...items,
        this.hasMore && button(say("Show older", "显示更早的"), showMore),
      ),
    );
  }
}

// Omits the middle of a long unchanged text.
const shorten = (text: string) => (text.length > 400 ? `${text.slice(0, 150)} … ${text.slice(-150)}` : text);
