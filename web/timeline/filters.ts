// Filters: the controls that select events by node, kind, group and key. Their labels are also the legend.
import { html, say } from "../common/page";
import { type Run, type RunEvent, NO_NODE, effectOf, firstFrom, isFault, kindOfMessage } from "../run/run";

const KINDS = {
  entries: say("entries", "日志条目"),
  elections: say("votes", "投票"),
  heartbeats: say("heartbeats", "心跳"),
  other: say("other messages", "其他消息"),
  commits: say("commits", "提交"),
  writes: say("disk writes", "写磁盘"),
  requests: say("requests", "请求"),
  faults: say("faults", "故障"),
};

export class Filters {
  nodes: number[];
  hidden = new Set<string>();
  group = 1;
  calls: RunEvent[]; // the calls for the selected key
  key = "";
  private busyUntil: number[] = []; // for each call: the last answer to it or to an earlier call

  constructor(
    private run: Run,
    private onChange: () => void,
  ) {
    this.nodes = run.nodes;
    this.calls = run.calls;
  }

  // Returns whether a request for the selected key is in progress at an event. Without a key, returns true.
  concernsKey = (event: RunEvent): boolean => {
    return this.key === "" || this.busyUntil[firstFrom(this.calls, event.time + 1) - 1] >= event.time;
  };

  matches(event: RunEvent): boolean {
    const { kind } = event.record;
    const call = kind === "call" ? event : kind === "return" ? event.cause : undefined;
    return (
      (event.node === NO_NODE || this.nodes.includes(event.node)) &&
      (event.group === 0 || event.group === this.group) &&
      (this.hidden.size === 0 || !this.hidden.has(kindOf(event))) &&
      (call && this.key ? call.record.key === this.key : this.concernsKey(event))
    );
  }

  render(): HTMLElement {
    const { run } = this;
    const groups = [...new Set([...run.replicas.values()].map(({ group }) => group))].sort((a, b) => a - b);
    const keys = [...new Set(run.calls.map(({ record }) => record.key))].filter(Boolean).sort();
    const nodes = run.nodes.map((node) =>
      this.checkbox(`n${node}`, "", (isOn) => {
        this.nodes = run.nodes.filter((other) => (other === node ? isOn : this.nodes.includes(other)));
      }),
    );
    const kinds = Object.entries(KINDS).map(([kind, label]) =>
      this.checkbox(label, kind, (isOn) => (isOn ? this.hidden.delete(kind) : this.hidden.add(kind))),
    );
    return html(
      "div",
      { class: "filters small", role: "group", "aria-label": say("Filters", "筛选") },
      html("div", {}, ...kinds),
      html(
        "div",
        {},
        ...nodes,
        groups.length > 1 &&
          this.menu(say("Group", "组"), groups.map(String), (group) => (this.group = Number(group))),
        keys.length > 0 && this.menu(say("Key", "键"), ["", ...keys], (key) => this.selectKey(key)),
      ),
    );
  }

  private selectKey(key: string) {
    this.key = key;
    this.calls = this.run.calls.filter(({ record }) => key === "" || record.key === key);
    let latest = 0;
    this.busyUntil = this.calls.map(({ time, until }) => (latest = Math.max(latest, until ?? time)));
  }

  private checkbox(label: string, symbol: string, set: (isOn: boolean) => void) {
    const onchange = () => {
      set(input.checked);
      this.onChange();
    };
    const input = html("input", { type: "checkbox", checked: true, onchange });
    return html("label", {}, input, symbol && html("i", { class: symbol }), label);
  }

  private menu(label: string, values: string[], set: (value: string) => void) {
    const onchange = () => {
      set(select.value);
      this.onChange();
    };
    const options = values.map((value) => html("option", { value }, value || say("all", "全部")));
    const select = html("select", { onchange, "aria-label": label }, ...options);
    return html("label", {}, label, select);
  }
}

// Returns the filter that hides an event.
function kindOf(event: RunEvent): keyof typeof KINDS {
  const { kind, name } = event.record;
  if (isFault(event) || kind === "fault-ends" || kind === "note") {
    return "faults";
  }
  if (kind === "call" || kind === "return" || ["propose", "read", "change", "transfer"].includes(name)) {
    return "requests";
  }
  if (effectOf(event, "commit") || name === "applied") {
    return "commits";
  }
  const message = kind === "received" ? event.record : effectOf(event, "sends");
  return name === "persisted" ? "writes" : message ? kindOfMessage(message) : "other";
}
