// Describes each event in one sentence, in English and in Chinese.
import { say } from "../common/page";
import { lastContactBefore } from "./causes";
import { describeFault, describeFaultEnd, isCauseOfCrash } from "./faults";
import { describeForeign } from "./foreign_words";
import {
  type Sentence,
  nameOfEntries,
  nameOfRange,
  namesOf,
  parsePosition,
  sentence,
  withUnbrokenNumbers,
} from "./phrases";
import { type RunEvent, type TraceRecord, effectOf, isCrash, isForeign, stateAfter } from "./run";

// Returns the sentence about an event.
export function describe(event: RunEvent): Sentence {
  const told =
    describeFirstStart(event) ??
    (isForeign(event) ? describeForeign(event) : undefined) ??
    describeOutside(event) ??
    describeChange(event) ??
    describeCommit(event) ??
    describeStep(event);
  return { ...told, text: withUnbrokenNumbers(told.text) };
}

function nameOfState(index: number): string {
  return index === 0
    ? say("the initial, empty state", "最初的空状态")
    : say(`the state after entry ${index}`, `条目 ${index} 之后的状态`);
}

// Returns the votes of any term that a new leader has received during its term, newest first. A vote also counts if
// the candidate has timed out, and is a pre-candidate again.
export function votesBefore(elected: RunEvent): RunEvent[] {
  const { in_term } = stateAfter(elected);
  const votes: RunEvent[] = [];
  for (
    let event: RunEvent | undefined = elected;
    event && (event.record.in_term ?? in_term) === in_term;
    event = event.previous
  ) {
    if (event.record.name === "vote-answer" && event.record.granted) {
      votes.push(event);
    }
  }
  return votes;
}

// Returns the nodes whose votes have made the node the leader in this event, including the node itself.
export function votersOf(elected: RunEvent): number[] {
  const voters = new Set([elected.node]);
  for (const { record } of votesBefore(elected)) {
    if (record.term === stateAfter(elected).in_term) {
      voters.add(record.from);
    }
  }
  return [...voters].sort((a, b) => a - b);
}

// ---- Faults and clients

function describeOutside(event: RunEvent): Sentence | undefined {
  const { record } = event;
  switch (record.kind) {
    case "fault":
      return { weight: isCauseOfCrash(record) ? 0 : 2, text: describeFault(record) };
    case "fault-ends":
      return { weight: 2, text: describeFaultEnd(record) };
    case "call":
      return { weight: 1, text: describeCall(record) };
    case "return":
      return { weight: 1, text: describeReturn(record, event.cause?.record) };
    case "note":
      return describeNote(event);
  }
}

function describeNote(event: RunEvent): Sentence {
  const { record } = event;
  const me = `n${event.node}`;
  if (record.name === "crashed: end of trace") {
    return sentence(
      2,
      undefined,
      `The trace of ${me} ends here: it has stopped or crashed.`,
      `${me} 的记录到此结束：它已停止或崩溃。`,
    );
  }
  const [, refusal] = record.name.split("crashed: refuses to start: ");
  if (refusal) {
    return sentence(2, undefined, `${me} refuses to start: ${refusal}`, `${me} 拒绝启动：${refusal}`);
  }
  if (record.name === "fenced") {
    return sentence(
      2,
      undefined,
      `${me} has lost entries of its log. It takes no part until other nodes have repaired the log.`,
      `${me} 丢失了日志条目。在其他节点修复它的日志之前，它不参与任何工作。`,
    );
  }
  if (record.name === "dropped") {
    return sentence(
      2,
      undefined,
      `The trace of ${me} lacks ${record.lines} lines here, because its disk was too slow.`,
      `由于磁盘太慢，${me} 的记录在这里缺少 ${record.lines} 行。`,
    );
  }
  if (isCrash(event)) {
    return sentence(
      2,
      undefined,
      `${me} crashes. It keeps only what is on its disk.`,
      `${me} 崩溃了，只有磁盘上的数据得以保留。`,
    );
  }
  return record.name.startsWith("restarted")
    ? sentence(2, undefined, `${me} restarts with the data on its disk.`, `${me} 用磁盘上的数据重新启动。`)
    : { weight: 1, text: `${me}: ${record.name}` };
}

// Returns a text such as `put k1 “7”`.
export function nameOfRequest({ name, key, value, request }: TraceRecord): string {
  return request ?? [name, key, value && `“${withoutPadding(value)}”`].filter(Boolean).join(" ");
}

// The simulator pads values with dots.
const withoutPadding = (value: string) => value.replace(/\.{4,}/g, "");

function describeCall(call: TraceRecord): string {
  const { client, node } = call;
  const request = nameOfRequest(call);
  return say(
    `${client === undefined ? "A client" : `Client ${client}`} sends a request to n${node}: ${request}.`,
    `客户端 ${client ?? ""} 向 n${node} 发送请求：${request}。`,
  );
}

function describeReturn({ client, name, result }: TraceRecord, call?: TraceRecord): string {
  const request = call ? nameOfRequest(call) : "?";
  result &&= withoutPadding(result);
  if (name === "unknown") {
    return say(
      `Client ${client} does not learn whether its request (${request}) has taken effect.`,
      `客户端 ${client} 无法得知请求（${request}）是否生效。`,
    );
  }
  if (name !== "done") {
    return say(
      `Client ${client} is told that its request (${request}) had no effect.`,
      `客户端 ${client} 得知请求（${request}）没有生效。`,
    );
  }
  if (result === "") {
    return say(
      `Client ${client} gets an empty result for its request (${request}).`,
      `客户端 ${client} 的请求（${request}）返回空结果。`,
    );
  }
  return result === undefined
    ? say(
        `Client ${client} is told that its request (${request}) has succeeded.`,
        `客户端 ${client} 得知请求（${request}）已成功。`,
      )
    : say(
        `Client ${client} gets the result “${result}” for its request (${request}).`,
        `客户端 ${client} 的请求（${request}）返回“${result}”。`,
      );
}

// ---- Changes of a role or a log

function describeFirstStart({ record, node, previous }: RunEvent): Sentence | undefined {
  if (!previous && record.in_term === 0 && record.name.startsWith("restarted")) {
    return sentence(2, undefined, `n${node} starts with an empty disk.`, `n${node} 带着空磁盘启动。`);
  }
}

function describeChange(event: RunEvent): Sentence | undefined {
  // A node that steps down or is removed also becomes a follower, which is less important.
  const changes = event.effects.filter((effect) => effect.kind === "happened");
  const change = changes.findLast(({ name }) => name !== "became follower") ?? changes[0];
  const { record } = event;
  const me = `n${event.node}`;
  const from = `n${record.from}`;
  const term = change?.in_term;
  switch (change?.name) {
    case "became pre-candidate":
      return sentence(
        2,
        "preVote",
        `${reasonToCampaign(event)} It asks the others whether they would vote for it.`,
        `${reasonToCampaign(event)}它询问其他节点是否愿意投票给它。`,
      );
    case "became candidate":
      return sentence(
        2,
        "campaign",
        `${reasonToCampaign(event)} It begins term ${term} and asks for votes.`,
        `${reasonToCampaign(event)}它开始任期 ${term} 并请求投票。`,
      );
    case "became leader": {
      const voters = namesOf(votersOf(event));
      return sentence(
        2,
        "elected",
        `${me} becomes the leader of term ${term}, elected by ${voters}.`,
        `${me} 获得 ${voters} 的选票，成为任期 ${term} 的领导者。`,
      );
    }
    case "truncated":
      return sentence(
        2,
        "truncate",
        `${me} replaces the end of its log by entries from ${from}.`,
        `${me} 用 ${from} 发来的条目替换自己日志的末尾。`,
      );
    case "snapshot installed":
      return sentence(
        2,
        "snapshot",
        `${me} has saved the leader's snapshot, and replaces its log by it.`,
        `${me} 已保存领导者的快照，并用它替换自己的日志。`,
      );
    case "stepped down: heard no majority":
      return sentence(
        2,
        "checkQuorum",
        `${me} gets no answers from a majority, and stops leading.`,
        `${me} 收不到多数节点的应答，不再担任领导者。`,
      );
    case "stepped down: the others are faster":
      return sentence(
        2,
        "checkQuorum",
        `${me} stops leading, because a speed test has shown that the others commit much faster without it.`,
        `测速表明其他节点不经过 ${me} 时提交快得多，因此它不再担任领导者。`,
      );
    case "stepped down: no voter any more":
      return sentence(
        2,
        "membership",
        `${me} is no longer a voter, and stops leading.`,
        `${me} 已不是投票成员，不再担任领导者。`,
      );
    case "removed":
      return sentence(
        2,
        "membership",
        `${me} learns that it was removed from the group.`,
        `${me} 得知自己已被移出该组。`,
      );
    case "fell asleep":
      return sentence(
        1,
        "quiesce",
        `${me} becomes quiescent, because the group is idle.`,
        `组内没有请求，${me} 进入静默状态。`,
      );
    case "became follower":
      if (
        record.role === "leader" &&
        term > record.in_term &&
        record.kind === "received" &&
        record.name !== "request-vote"
      ) {
        return sentence(
          2,
          "term",
          `${me} learns of the newer term ${term} from ${from}, and stops leading.`,
          `${me} 从 ${from} 得知更新的任期 ${term}，不再担任领导者。`,
        );
      }
  }
}

function reasonToCampaign(event: RunEvent): string {
  const me = `n${event.node}`;
  switch (event.record.name) {
    case "pre-vote-answer":
      return say(`A majority would vote for ${me}.`, `多数节点愿意投票给 ${me}。`);
    case "timeout-now":
      return say(`The leader hands over to ${me}.`, `领导者把领导权交给 ${me}。`);
    case "tick": {
      const leader = lastContactBefore(event)?.record.from;
      return leader
        ? say(
            `${me} has not heard from its leader n${leader} for too long.`,
            `${me} 太久没有收到领导者 n${leader} 的消息。`,
          )
        : say(
            `${me} knows no leader, and its election timer runs out.`,
            `${me} 不知道谁是领导者，它的选举计时器到期了。`,
          );
    }
    default:
      return say(`${me} starts an election.`, `${me} 发起选举。`);
  }
}

function describeCommit(event: RunEvent): Sentence | undefined {
  const commit = effectOf(event, "commit");
  if (!commit || event.record.role !== "leader" || event.record.name === "propose") {
    return undefined;
  }
  const before = event.record.commit_before;
  const entries = nameOfRange(before + 1, commit.index);
  const me = `n${event.node}`;
  return sentence(
    2,
    "commit",
    `${me} counts enough copies of ${entries}, and commits ${commit.index > before + 1 ? "them" : "it"}.`,
    `${me} 确认${entries} 已有足够的副本，于是提交。`,
  );
}

// ---- Other steps of a core

function describeStep(event: RunEvent): Sentence {
  const { kind, name, from } = event.record;
  const me = `n${event.node}`;
  if (kind !== "received") {
    return describeRequest(event) ?? describeLocalStep(event) ?? { weight: 0, text: `${me}: ${name}` };
  }
  return (
    describeRefusal(event) ??
    describeElectionMessage(event) ??
    describeLeaderMessage(event) ??
    describeAnswer(event) ??
    describeRareMessage(event) ??
    sentence(
      0,
      undefined,
      `${me} receives the message “${name}” from n${from}.`,
      `${me} 收到 n${from} 的“${name}”消息。`,
    )
  );
}

function describeRequest(event: RunEvent): Sentence | undefined {
  const { name, target, role } = event.record;
  const me = `n${event.node}`;
  const answer = effectOf(event, "answers");
  if (answer?.name === "refused" && ["propose", "change", "transfer", "read"].includes(name)) {
    return answer.why === "not leader"
      ? sentence(
          2,
          "propose",
          `${me} refuses a request, because it is not the leader.`,
          `${me} 不是领导者，因此拒绝了请求。`,
        )
      : sentence(
          2,
          "propose",
          `${me} refuses a request (${answer.why}).`,
          `${me} 拒绝了请求（${answer.why}）。`,
        );
  }
  switch (name) {
    case "propose": {
      const position = answer?.position ?? effectOf(event, "writes")?.entries;
      const entry = position ? nameOfEntries(position) : say("a new entry", "新条目");
      return sentence(
        2,
        "propose",
        `${me} appends a client's command to its log, as ${entry}.`,
        `${me} 把客户端的命令追加到日志中，成为${entry}。`,
      );
    }
    case "change":
      return sentence(
        2,
        "membership",
        `${me} begins to change the members to ${target}.`,
        `${me} 开始把成员变更为 ${target}。`,
      );
    case "transfer":
      if (target === event.node) {
        return sentence(
          0,
          "transfer",
          `${me} is asked to transfer the leadership to itself, so nothing changes.`,
          `${me} 被要求担任领导者，而它已经是领导者。`,
        );
      }
      return sentence(
        2,
        "transfer",
        `${me} begins to transfer its leadership to n${target}.`,
        `${me} 开始把领导权转交给 n${target}。`,
      );
    case "read":
      if (answer) {
        return sentence(
          1,
          "read",
          `${me} serves a read at once, with ${nameOfState(answer.index)}.`,
          `${me} 立即用${nameOfState(answer.index)}响应读请求。`,
        );
      }
      return role === "leader"
        ? sentence(
            1,
            "read",
            `${me} gets a read. It must first confirm that it still leads.`,
            `${me} 收到读请求，它必须先确认自己仍是领导者。`,
          )
        : sentence(
            1,
            "read",
            `${me} gets a read. It must first ask the leader what is committed.`,
            `${me} 收到读请求，它必须先向领导者询问提交位置。`,
          );
  }
}

function describeLocalStep(event: RunEvent): Sentence | undefined {
  const { name, index, peer } = event.record;
  const me = `n${event.node}`;
  switch (name) {
    case "persisted":
      return describeWrite(event);
    case "applied":
      return sentence(
        0,
        "apply",
        `${me} has executed the commands up to entry ${index}.`,
        `${me} 已执行到条目 ${index} 为止的命令。`,
      );
    case "snapshot-taken":
      return sentence(
        2,
        "snapshot",
        `${me} saves a snapshot of its state after entry ${index}.`,
        `${me} 把条目 ${index} 之后的状态保存为快照。`,
      );
    case "entries-loaded":
      return sentence(
        0,
        "append",
        `${me} has read old entries from its disk.`,
        `${me} 从磁盘读出了较早的条目。`,
      );
    case "unreachable":
      return sentence(
        0,
        "rejected",
        `${me} notices that it cannot reach n${peer}.`,
        `${me} 发现无法连接 n${peer}。`,
      );
    case "stop":
      return sentence(2, undefined, `${me} shuts down.`, `${me} 停止运行。`);
    case "tick":
      return effectOf(event, "sends", "heartbeat")
        ? sentence(
            0,
            "heartbeat",
            `${me} sends heartbeats, to show that it still leads.`,
            `${me} 发送心跳，表明自己仍是领导者。`,
          )
        : effectOf(event, "sends", "append")
          ? sentence(
              0,
              "append",
              `${me} sends an append that it had postponed.`,
              `${me} 发送此前推迟的追加请求。`,
            )
          : sentence(0, undefined, `A timer of ${me} fires.`, `${me} 的一个计时器到期。`);
  }
}

function describeWrite(event: RunEvent): Sentence {
  const me = `n${event.node}`;
  const write = event.cause && effectOf(event.cause, "writes");
  const what = write?.entries
    ? nameOfEntries(write.entries)
    : write?.vote
      ? say(`its vote for n${write.vote}`, `投给 n${write.vote} 的票`)
      : write?.term
        ? say(`the new term ${write.term}`, `新任期 ${write.term}`)
        : say("its data", "数据");
  const released = event.released?.at(-1);
  const next = {
    "vote-answer": say(` It now answers n${released?.to}.`, `现在它答复 n${released?.to}。`),
    "request-vote": say(" It now sends its requests for votes.", "现在它发出投票请求。"),
    "append-accepted": say(` It now confirms this to n${released?.to}.`, `现在它向 n${released?.to} 确认。`),
  }[released?.record.name ?? ""];
  return sentence(
    1,
    "write",
    `${me} has saved ${what} on its disk.${next ?? ""}`,
    `${me} 已把${what} 写入磁盘。${next ?? ""}`,
  );
}

function describeRefusal(event: RunEvent): Sentence | undefined {
  const { name, from, term, in_term } = event.record;
  const me = `n${event.node}`;
  if (effectOf(event, "sends", "stale-term")) {
    return sentence(
      1,
      "term",
      `${me} refuses a message of n${from} from the old term ${term}, because it is in term ${in_term}.`,
      `${me} 已在任期 ${in_term}，因此拒绝 n${from} 来自旧任期 ${term} 的消息。`,
    );
  }
  if (term < in_term && event.record.is_last) {
    return sentence(
      1,
      "term",
      `${me} receives a message of n${from} from the old term ${term}.`,
      `${me} 收到 n${from} 来自旧任期 ${term} 的消息。`,
    );
  }
  if (term < in_term && !name.startsWith("pre-vote") && event.effects.length === 0) {
    return sentence(
      0,
      "term",
      `${me} ignores a message of n${from} from the old term ${term}.`,
      `${me} 忽略 n${from} 来自旧任期 ${term} 的消息。`,
    );
  }
}

function describeElectionMessage(event: RunEvent): Sentence | undefined {
  const { name, term, granted } = event.record;
  const me = `n${event.node}`;
  const from = `n${event.record.from}`;
  switch (name) {
    case "pre-vote":
      return effectOf(event, "sends", "pre-vote-answer")?.granted
        ? sentence(
            1,
            "preVote",
            `${me} tells ${from} that it would vote for it.`,
            `${me} 告诉 ${from}，愿意投票给它。`,
          )
        : sentence(
            1,
            "preVote",
            `${me} tells ${from} that it would not vote for it.`,
            `${me} 告诉 ${from}，不会投票给它。`,
          );
    case "pre-vote-answer":
      return sentence(
        1,
        "preVote",
        `${me} learns that ${from} would ${granted ? "" : "not "}vote for it.`,
        `${me} 得知 ${from} ${granted ? "愿意" : "不会"}投票给它。`,
      );
    case "request-vote":
      return effectOf(event, "sends", "vote-answer")?.granted
        ? sentence(
            1,
            "vote",
            `${me} votes for ${from} in term ${term}.`,
            `${me} 在任期 ${term} 投票给 ${from}。`,
          )
        : sentence(
            1,
            "vote",
            `${me} refuses to vote for ${from} in term ${term}.`,
            `${me} 在任期 ${term} 拒绝投票给 ${from}。`,
          );
    case "vote-answer":
      return granted
        ? sentence(1, "elected", `${me} receives the vote of ${from}.`, `${me} 收到 ${from} 的选票。`)
        : sentence(
            1,
            "elected",
            `${me} learns that ${from} does not vote for it.`,
            `${me} 得知 ${from} 没有投票给它。`,
          );
  }
}

function describeLeaderMessage(event: RunEvent): Sentence | undefined {
  const { name, term, entries, prev } = event.record;
  const me = `n${event.node}`;
  const from = `n${event.record.from}`;
  if (name !== "append" && name !== "heartbeat") {
    return undefined;
  }
  if (effectOf(event, "sends", "append-rejected")) {
    return sentence(
      1,
      "rejected",
      `${me} rejects an append of ${from}, because it lacks the preceding ${nameOfEntries(prev)}.`,
      `${me} 缺少前一个条目（${nameOfEntries(prev)}），因此拒绝 ${from} 的追加请求。`,
    );
  }
  if (entries > 0) {
    const [before] = parsePosition(prev);
    const isLastEntry = entries === 1 && parsePosition(event.record.log_end)[0] === before + 1;
    const range = isLastEntry
      ? nameOfEntries(event.record.log_end)
      : nameOfRange(before + 1, before + entries);
    return sentence(
      1,
      "append",
      `${me} receives ${range} from the leader ${from}.`,
      `${me} 从领导者 ${from} 收到${range}。`,
    );
  }
  const commit = effectOf(event, "commit");
  if (commit) {
    return sentence(
      1,
      "commit",
      `${me} learns from ${from} that the log is committed up to entry ${commit.index}.`,
      `${me} 从 ${from} 得知日志已提交到条目 ${commit.index}。`,
    );
  }
  return effectOf(event, "happened", "became follower")
    ? sentence(
        1,
        "term",
        `${me} learns that ${from} leads term ${term}, and follows it.`,
        `${me} 得知 ${from} 是任期 ${term} 的领导者，开始跟随它。`,
      )
    : sentence(0, "heartbeat", `${me} hears from its leader ${from}.`, `${me} 收到领导者 ${from} 的消息。`);
}

function describeRareMessage(event: RunEvent): Sentence | undefined {
  const me = `n${event.node}`;
  const from = `n${event.record.from}`;
  switch (event.record.name) {
    case "install-snapshot":
      return sentence(
        1,
        "snapshot",
        `${me} receives a snapshot from the leader ${from}.`,
        `${me} 从领导者 ${from} 收到快照。`,
      );
    case "try-later":
      return sentence(
        0,
        "snapshot",
        `${me} learns that ${from} is still saving a snapshot.`,
        `${me} 得知 ${from} 还在保存快照。`,
      );
    case "speed-test":
      return sentence(
        1,
        "transfer",
        `${from} commits slowly, and asks ${me} to test how fast the others are without it.`,
        `${from} 提交缓慢，请 ${me} 测试其他节点不经过它时有多快。`,
      );
    case "test-write":
    case "test-write-done":
      return sentence(
        0,
        "transfer",
        `${me} receives a message of a speed test from ${from}.`,
        `${me} 收到 ${from} 的测速消息。`,
      );
    case "speed-test-passed":
      return sentence(
        1,
        "transfer",
        `${from} reports to ${me} that the others have passed the speed test.`,
        `${from} 向 ${me} 报告其他节点通过了测速。`,
      );
    case "slow-leader":
      return sentence(
        1,
        "transfer",
        `${me} learns that ${from} has stopped leading, because it was too slow.`,
        `${me} 得知 ${from} 因为太慢而不再担任领导者。`,
      );
    case "timeout-now":
      return sentence(
        1,
        "transfer",
        `${from} asks ${me} to take over, but ${me} cannot start an election now.`,
        `${from} 请 ${me} 接任，但 ${me} 现在无法发起选举。`,
      );
    case "removed":
      return sentence(
        0,
        "membership",
        `${me} ignores a notice of its removal from ${from}, which is outdated or repeated.`,
        `${me} 忽略 ${from} 发来的移除通知，因为它已过时或重复。`,
      );
  }
}

function describeAnswer(event: RunEvent): Sentence | undefined {
  const { name, term, match, index } = event.record;
  const me = `n${event.node}`;
  const from = `n${event.record.from}`;
  const read = effectOf(event, "answers", "read-ready");
  const granted = effectOf(event, "sends", "read-index-answer");
  if (granted && !read) {
    return sentence(
      1,
      "read",
      `${me} tells n${granted.to} that its read may use ${nameOfState(granted.index)}.`,
      `${me} 告诉 n${granted.to}，它的读请求可以使用${nameOfState(granted.index)}。`,
    );
  }
  if (read && name !== "read-index-answer") {
    return sentence(
      1,
      "read",
      `${me} gets an answer from ${from}, and serves a read with ${nameOfState(read.index)}.`,
      `${me} 收到 ${from} 的应答，用${nameOfState(read.index)}响应读请求。`,
    );
  }
  switch (name) {
    case "append-accepted":
    case "snapshot-accepted":
      return sentence(
        1,
        "acknowledged",
        `${me} learns that ${from} has its log up to entry ${match}.`,
        `${me} 得知 ${from} 已有到条目 ${match} 为止的日志。`,
      );
    case "append-rejected":
      return sentence(
        1,
        "rejected",
        `${me} learns that the log of ${from} differs from its own.`,
        `${me} 得知 ${from} 的日志与自己的不一致。`,
      );
    case "heartbeat-answer":
      return sentence(
        0,
        "heartbeat",
        `${me} learns that ${from} still follows it.`,
        `${me} 得知 ${from} 仍在跟随自己。`,
      );
    case "stale-term":
      return sentence(
        1,
        "term",
        `${me} learns of term ${term} from ${from}.`,
        `${me} 从 ${from} 得知任期 ${term}。`,
      );
    case "read-index":
      return sentence(
        1,
        "read",
        `${from} asks ${me} what is committed, for a read.`,
        `${from} 为了读请求向 ${me} 询问提交位置。`,
      );
    case "read-index-answer":
      return sentence(
        1,
        "read",
        `${me} learns from ${from} that its read needs ${nameOfState(index)}.`,
        `${me} 从 ${from} 得知，它的读请求需要${nameOfState(index)}。`,
      );
  }
}
