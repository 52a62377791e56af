// The tab "Keys": the tree of keys with the space that each prefix uses, the search, the chosen key and the live changes.
import { html, say } from "../common/page";
import { deleteKeys, putKey } from "./actions";
import { type Bytes, bytesOf } from "./api";
import { mayWrite, overview, permittedParts, rangeOfPrefix } from "./cluster";
import { formatBytes, formatKeyCount, lineOf } from "./format";
import { KeyHistory } from "./key_history";
import { type Entry, Listing } from "./listing";
import { LiveChanges } from "./live_changes";
import { button, keyLink, meter, note, refresh, repeat, type View } from "./view";

class KeyTree {
  // The open prefixes. The root is the empty prefix.
  private listings = new Map<Bytes, Listing>();
  private search?: Listing;

  constructor() {
    this.toggle("");
  }

  private toggle(prefix: Bytes) {
    if (!this.listings.has(prefix)) {
      this.listings.set(prefix, new Listing(prefix, { group_after: prefix.length }));
      return;
    }
    for (const [open, listing] of this.listings) {
      if (open.startsWith(prefix)) {
        listing.cancel();
        this.listings.delete(open);
      }
    }
  }

  // Updates the visible listings. Returns the cost (view.ts).
  async update(signal: AbortSignal): Promise<number> {
    let cost = 0;
    // This loop also visits the listings that it opens.
    for (const listing of this.search ? [this.search] : this.listings.values()) {
      const isNew = listing.state === "loading";
      cost += await listing.update(signal);
      const [only, second] = listing.entries;
      if (isNew && only?.isPrefix && !second && !this.listings.has(only.key) && this.listings.size < 10) {
        this.toggle(only.key);
      }
    }
    return cost;
  }

  setSearch(text: string) {
    this.search?.cancel();
    this.search = text ? new Listing("", { contains: btoa(bytesOf(text)) }) : undefined;
    refresh();
  }

  render() {
    return this.search
      ? this.renderListing(this.search, say("No key contains this text.", "没有包含这段文本的键。"))
      : this.renderListing(
          this.listings.get("")!,
          say("There are no keys that you may read.", "没有你可以读取的键。"),
        );
  }

  // Each bar shows the share of an entry in the space of all keys.
  private renderListing(listing: Listing, ifEmpty: string): HTMLElement {
    const total = (this.search ?? this.listings.get("")!).entries.reduce((sum, { size }) => sum + size, 0);
    const items = listing.entries.map((entry) => {
      const children = entry.isPrefix && this.listings.get(entry.key);
      return html(
        "li",
        {},
        this.renderRow(entry, lineOf(entry.key.slice(listing.prefix.length) || entry.key), total),
        children && this.renderListing(children, say("These keys were deleted.", "这些键已被删除。")),
      );
    });
    const footer = listing.footer(ifEmpty, lineOf(listing.prefix));
    return html("ul", {}, ...items, footer && html("li", { class: "footer" }, footer));
  }

  private renderRow({ key, isPrefix, keys, size }: Entry, label: string, total: number) {
    const onclick = () => {
      this.toggle(key);
      refresh();
    };
    const isOpen = isPrefix && this.listings.has(key);
    return html(
      "div",
      { class: "row", "data-id": key },
      isPrefix
        ? html("button", { class: "key", "aria-expanded": String(isOpen), onclick }, label)
        : keyLink(key, label),
      html(
        "span",
        {},
        isOpen &&
          mayWrite(rangeOfPrefix(key)) &&
          button(say("Delete", "删除"), () => deleteKeys(key, true), lineOf(key)),
      ),
      html("span", { class: "small" }, isPrefix && formatKeyCount(keys)),
      html("span", { class: "small" }, formatBytes(size)),
      meter(size / total),
    );
  }
}

// Returns the key that the address names.
function chosenKey(): Bytes | undefined {
  try {
    const key = decodeURIComponent(location.hash.slice("#keys/".length));
    return /^[\0-\xff]+$/.test(key) ? key : undefined;
  } catch {
    return undefined; // The address is malformed.
  }
}

export const keysView: View = (signal) => {
  const tree = new KeyTree();
  const live = new LiveChanges();
  let history: KeyHistory | undefined;
  function chosenHistory() {
    const key = chosenKey();
    history = key === undefined ? undefined : key === history?.key ? history : new KeyHistory(key);
    return history;
  }
  repeat(signal, () => tree.update(signal));
  repeat(signal, () => live.watch(signal));
  repeat(signal, async () => chosenHistory()?.update() ?? 0);
  const oninput = (event: Event) => tree.setSearch((event.target as HTMLInputElement).value);
  const searchLabel = say("Search keys", "搜索键");
  return () => {
    const [keys, size] = [formatKeyCount(Number(overview.keys ?? 0)), formatBytes(overview.store_bytes)];
    const mayPut = permittedParts(rangeOfPrefix(""), "WRITE").length > 0;
    return [
      html("h1", {}, say(`The store has ${keys}.`, `存储中有 ${keys}。`)),
      note(
        say(
          `With their history, they use ${size}. The sizes below are those of the current keys and values.`,
          `连同历史共占用 ${size}。下面的大小只计算当前的键和值。`,
        ),
      ),
      html(
        "div",
        { class: "columns keys" },
        html(
          "section",
          { class: "tree" },
          html(
            "div",
            { class: "heading" },
            html("input", { type: "search", placeholder: searchLabel, "aria-label": searchLabel, oninput }),
            mayPut && button(say("Put a key", "写入键"), () => putKey(), "", ""),
          ),
          tree.render(),
        ),
        html("div", {}, html("div", {}, chosenHistory()?.render()), live.render()),
      ),
    ];
  };
};
