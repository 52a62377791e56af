// Describes the events of other programs, where the sentences about Quorate (words.ts) would claim too much.
import { say } from "../common/page";
import { type Sentence, namesOf, sentence } from "./phrases";
import { type RunEvent, effectOf, stateAfter } from "./run";

const RPCS: Record<string, string> = {
  append: "AppendEntries",
  "install-snapshot": "InstallSnapshot",
  "request-vote": "RequestVote",
  "pre-vote": "PreVote",
};

export function describeForeign(event: RunEvent): Sentence | undefined {
  const { name, index, command, snapshot } = event.record;
  const me = `n${event.node}`;
  switch (name) {
    case "end":
      return sentence(1, undefined, `The trace of ${me} ends.`, `${me} 的记录到此结束。`);
    case "applied": {
      const what = snapshot
        ? say(`a snapshot up to entry ${index}`, `到条目 ${index} 为止的快照`)
        : say(`entry ${index}`, `条目 ${index}`) +
          (command ? say(` (“${command}”)`, `（“${command}”）`) : "");
      return sentence(1, "apply", `${me} applies ${what}.`, `${me} 执行${what}。`);
    }
    case "send": {
      const [first] = event.effects;
      const peers = namesOf([
        ...new Set(event.effects.filter((each) => each.name === first.name).map(({ to }) => to)),
      ]);
      const rpc = RPCS[first.name];
      return sentence(
        0,
        undefined,
        `${me} sends ${rpc} of term ${first.term} to ${peers}.`,
        `${me} 向 ${peers} 发送任期 ${first.term} 的 ${rpc}。`,
      );
    }
    default:
      return effectOf(event, "happened", "truncated")
        ? describeTruncation(event)
        : name === "state"
          ? describeState(event)
          : describeMessage(event);
  }
}

function describeTruncation({ node, record: { name, from } }: RunEvent): Sentence {
  return name === "append"
    ? sentence(
        2,
        "truncate",
        `n${node} handles AppendEntries of n${from}, and deletes entries.`,
        `n${node} 处理 n${from} 的 AppendEntries，并删除了一些条目。`,
      )
    : sentence(2, "truncate", `n${node} deletes entries.`, `n${node} 删除了一些条目。`);
}

function describeState(event: RunEvent): Sentence | undefined {
  const { node, record, previous } = event;
  const { role, in_term } = stateAfter(event);
  const commit = effectOf(event, "commit")?.index;
  if (effectOf(event, "happened")) {
    return role === "follower"
      ? sentence(
          1,
          "term",
          `n${node} becomes a follower in term ${in_term}.`,
          `n${node} 成为任期 ${in_term} 的跟随者。`,
        )
      : undefined;
  }
  if (commit) {
    return role === "leader"
      ? undefined
      : sentence(
          1,
          "commit",
          `n${node} sets commitIndex to ${commit}.`,
          `n${node} 把 commitIndex 设为 ${commit}。`,
        );
  }
  const changed = (field: string) => record[field] !== previous?.record[field];
  const what = changed("log_end")
    ? say("log", "日志")
    : changed("voted_for")
      ? say("vote", "投票")
      : say("state", "状态");
  return sentence(0, undefined, `n${node} changes its ${what}.`, `n${node} 修改了自己的${what}。`);
}

function describeMessage(event: RunEvent): Sentence | undefined {
  const { kind, name, from, term, in_term } = event.record;
  const [me, rpc] = [`n${event.node}`, RPCS[name]];
  if (rpc && !effectOf(event, "sends")) {
    return sentence(
      1,
      undefined,
      `${me} receives ${rpc} from n${from}, and does not answer.`,
      `${me} 收到 n${from} 的 ${rpc}，没有应答。`,
    );
  }
  if (effectOf(event, "sends", "append-rejected") && event.record.role !== "leader") {
    return sentence(
      1,
      "rejected",
      `${me} rejects AppendEntries of n${from}.`,
      `${me} 拒绝 n${from} 的 AppendEntries。`,
    );
  }
  if (kind === "received" && term < in_term && event.effects.length === 0) {
    const what = event.record.granted ? say("a vote", "选票") : say("a reply", "应答");
    return sentence(
      1,
      "term",
      `${me} receives ${what} of n${from} from the old term ${term}.`,
      `${me} 收到 n${from} 来自旧任期 ${term} 的${what}。`,
    );
  }
}
