// The tabs "Leases" and "Locks".
import { html, say } from "../common/page";
import { type Bytes, query, readKey } from "./api";
import { formatDuration, formatNumber, hexOf, lineOf, now } from "./format";
import { type Entry, Listing } from "./listing";
import { button, BYTES_PER_REQUEST, keyLink, meter, note, refresh, repeat, table, type View } from "./view";

// Countdowns: the remaining TTLs of some leases. They count down between two updates.
class Countdowns {
  private leases = new Map<string, { expires: number; granted: number }>();

  // Requests the remaining TTL of these leases, and forgets all others. Returns the cost (view.ts).
  async update(ids: string[]): Promise<number> {
    const entries = ids.map(async (ID) => {
      const { TTL, grantedTTL } = await query<{ TTL?: string; grantedTTL?: string }>("lease/timetolive", {
        ID,
      });
      // The member rounds the remaining TTL down to seconds.
      return [ID, { expires: now() + Number(TTL ?? 0) + 0.99, granted: Number(grantedTTL ?? 0) }] as const;
    });
    this.leases = new Map(await Promise.all(entries));
    return 2 * ids.length; // the member forwards each request to the leader
  }

  render(id: string) {
    const lease = this.leases.get(id);
    if (!lease?.granted) {
      return html("span", { class: "countdown" });
    }
    const seconds = Math.max(0, Math.floor(lease.expires - now()));
    const clock = `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
    return html(
      "span",
      { class: "countdown" },
      html("b", {}, seconds < 7200 ? clock : formatDuration(seconds)),
      meter(seconds / lease.granted),
      html("span", { class: "small" }, say("of ", "共 ") + formatDuration(lease.granted)),
    );
  }
}

const PAGE_SIZE = 20;

// Pager: divides a list into pages, because each shown lease costs a request.
class Pager {
  private first = 0;

  pageOf<Item>(items: Item[]): Item[] {
    while (this.first > 0 && this.first >= items.length) {
      this.first -= PAGE_SIZE;
    }
    return items.slice(this.first, this.first + PAGE_SIZE);
  }

  render(count: number) {
    const turn = (pages: number) => () => {
      this.first = Math.max(0, this.first + pages * PAGE_SIZE);
      refresh();
    };
    const last = Math.min(count, this.first + PAGE_SIZE);
    return (
      count > PAGE_SIZE &&
      html(
        "div",
        { class: "heading" },
        button(say("Previous", "上一页"), turn(-1), "", ""),
        button(say("Next", "下一页"), turn(1), "", ""),
        note(`${formatNumber(this.first + 1)}–${formatNumber(last)} / ${formatNumber(count)}`),
      )
    );
  }
}

function keysOfLease(id: string, listing: Listing) {
  const keys = listing.entries.filter(({ lease }) => lease === id);
  const hasMore = keys.length > 3 || listing.state !== "complete";
  return html(
    "td",
    { class: "attached" },
    ...keys.slice(0, 3).map(({ key }) => keyLink(key)),
    hasMore && "…",
  );
}

export const leasesView: View = (signal) => {
  const countdowns = new Countdowns();
  const pager = new Pager();
  const attached = new Listing("", {}, 1000);
  let ids: string[] | undefined;
  repeat(signal, async () => {
    const isFirst = !ids;
    ids = ((await query<{ leases?: { ID: string }[] }>("lease/leases", {})).leases ?? []).map(({ ID }) => ID);
    const cost = await countdowns.update(pager.pageOf(ids));
    if (isFirst) {
      refresh(); // starts to list the keys
    }
    return 1 + cost + (100 * ids.length) / BYTES_PER_REQUEST;
  });
  repeat(signal, async () => {
    const leases = pager.pageOf(ids ?? []);
    attached.options = { leases };
    return leases.length > 0 ? attached.update(signal) : 0;
  });
  const rowOf = (id: string) =>
    html(
      "tr",
      {},
      html("th", { scope: "row", class: "key" }, hexOf(id)),
      html("td", {}, countdowns.render(id)),
      keysOfLease(id, attached),
    );
  return () => {
    const count = ids?.length ?? 0;
    const title = say(
      count === 1 ? "There is 1 lease." : `There are ${formatNumber(count)} leases.`,
      `共有 ${formatNumber(count)} 个租约。`,
    );
    return [
      html("h1", {}, ids ? title : say("Loading…", "正在加载…")),
      note(
        say(
          "When the client of a lease stops renewing it, the lease expires, and the store deletes its keys.",
          "客户端停止续约后，租约就会过期，存储会删除绑定在它上面的键。",
        ),
      ),
      count > 0 &&
        table(
          "leases",
          say("Lease,Remaining TTL,Keys", "租约,剩余时间,键").split(","),
          pager.pageOf(ids!).map(rowOf),
        ),
      pager.render(count),
    ];
  };
};

// ---- Locks and elections

const MOST_SHOWN_CLIENTS = 10; // of each queue

// Returns the name and the keys of each queue. The oldest key of a queue is the first.
function queuesOf(entries: Entry[]): [Bytes, Entry[]][] {
  const queues = new Map<Bytes, Entry[]>();
  for (const entry of entries) {
    const name = entry.key.slice(0, entry.key.lastIndexOf("/"));
    queues.set(name, queues.get(name) ?? []);
    queues.get(name)!.push(entry);
  }
  queues.forEach((queue) => queue.sort((a, b) => a.createRevision - b.createRevision));
  return [...queues];
}

// The store cannot tell a lock from an election, except that candidates usually have a value.
function renderQueue(name: Bytes, queue: Entry[], valueOf: (entry: Entry) => string, countdowns: Countdowns) {
  const isElection = queue.some(valueOf);
  const first = isElection ? say("leads", "当选") : say("holds the lock", "持有锁");
  const waiting = formatNumber(queue.length - 1);
  const items = queue
    .slice(0, MOST_SHOWN_CLIENTS)
    .map((entry, place) =>
      html(
        "li",
        {},
        html("span", { class: "place" }, String(place + 1)),
        html("span", {}, place === 0 ? first : say("waits", "等待中")),
        html("p", {}, keyLink(entry.key, say("lease ", "租约 ") + hexOf(entry.lease!)), " ", valueOf(entry)),
        place === 0 && countdowns.render(entry.lease!),
      ),
    );
  return html(
    "section",
    { class: "queue" },
    html(
      "div",
      { class: "heading" },
      html("h2", { class: "key" }, lineOf(name) || "/"),
      note(
        `${isElection ? say("election", "选举") : say("lock", "锁")} · ${say(`${waiting} waiting`, `${waiting} 个在等待`)}`,
      ),
    ),
    html("ol", {}, ...items),
  );
}

export const locksView: View = (signal) => {
  const listing = new Listing("", { queued: true }, 2000);
  const countdowns = new Countdowns();
  const pager = new Pager();
  const values = new Map<string, string>();
  const idOf = ({ key, modRevision }: Entry) => `${modRevision} ${key}`;
  repeat(signal, async () => {
    let cost = await listing.update(signal);
    const queues = pager.pageOf(queuesOf(listing.entries)).map(([, queue]) => queue);
    const shown = new Map(
      queues.flatMap((queue) => queue.slice(0, MOST_SHOWN_CLIENTS)).map((e) => [idOf(e), e]),
    );
    values.forEach((_, id) => shown.has(id) || values.delete(id));
    for (const [id, { key, size }] of shown) {
      if (!values.has(id)) {
        values.set(id, lineOf((await readKey(key))?.value ?? "", 60));
        cost += 1 + size / BYTES_PER_REQUEST;
      }
    }
    return cost + (await countdowns.update(queues.map(([first]) => first.lease!)));
  });
  const valueOf = (entry: Entry) => values.get(idOf(entry)) ?? "";
  return () => {
    const queues = queuesOf(listing.entries);
    return [
      html("h1", {}, say("Locks and elections", "锁和选举")),
      note(
        say(
          "Each client in a queue has a key with its lease. The client with the oldest key holds the lock, or leads.",
          "队列中的每个客户端都有一个绑定了租约的键。键最早创建的客户端持有锁，或当选。",
        ),
      ),
      html(
        "div",
        {},
        ...pager.pageOf(queues).map(([name, queue]) => renderQueue(name, queue, valueOf, countdowns)),
      ),
      pager.render(queues.length),
      html(
        "div",
        { class: "heading" },
        listing.footer(say("No client holds a lock.", "没有客户端持有锁。"), ""),
      ),
    ];
  };
};
