// Says in plain words what the message of a checker means.
import { say } from "../common/page";
import type { Run, RunEvent } from "../run/run";
import { nameOfRequest } from "../run/words";
import type { Mistake } from "./mistakes";

export interface Meaning {
  headline: string; // what has happened
  promise: string; // what must hold instead
}

const ONE_LEADER = say(
  "A term must have at most one leader, because two leaders would write different entries. So a leader needs the votes of a majority, and each node has one vote in each term.",
  "每个任期最多只能有一个领导者，否则两个领导者会写入不同的条目。因此领导者需要多数选票，而每个节点在每个任期只有一票。",
);
const COMMITTED_STAYS = say(
  "A committed entry must never be lost or replaced, because clients have been told that it has succeeded.",
  "已提交的条目绝不能丢失或被替换，因为客户端已经得知它成功了。",
);
const SAME_LOGS = say(
  "All nodes must execute the same commands in the same order. Otherwise, their data differs.",
  "所有节点必须按相同的顺序执行相同的命令，否则它们的数据会不一致。",
);
const MAJORITY_FIRST = say(
  "A leader may commit an entry only when no later leader can lose it: the entry must be of the leader's own term, and on the disks of a majority.",
  "只有当后来的领导者不可能丢失某个条目时，领导者才能提交它：条目必须属于领导者自己的任期，并且已写入多数节点的磁盘。",
);
const WRITE_FIRST = say(
  "A node must save a vote, a term or an entry on its disk before it tells others about it. Otherwise, a crash makes it forget what the others rely on.",
  "节点必须先把选票、任期或条目写入磁盘，然后才能告诉其他节点。否则一旦崩溃，它就会忘掉别人所依赖的内容。",
);
const FRESH_READS = say(
  "A request must see the effect of every write that has succeeded before the request began, exactly once.",
  "每个请求都必须看到在它开始之前已经成功的所有写入，而且每次写入只生效一次。",
);
export const PROGRESS = say(
  "While a majority of the nodes runs and is connected, the cluster must elect a leader, commit commands, and bring all nodes up to date.",
  "只要多数节点在运行且互相连通，集群就必须选出领导者、提交命令，并让所有节点跟上进度。",
);
const OWN_CHECKS = say(
  "The code checks its own state after each step. A failed check is always a bug in the code, whatever the network and the disks do.",
  "代码在每一步之后都会检查自己的状态。无论网络和磁盘出了什么问题，检查失败都意味着代码有错误。",
);

// The first pattern that matches gives the headline, in English and in Chinese, and the promise.
const MEANINGS: [RegExp, string, string, string][] = [
  [
    /Leader Completeness: (n\d+)/,
    "$1 became the leader without an entry that was already committed.",
    "$1 缺少一个已提交的条目，却成为了领导者。",
    COMMITTED_STAYS,
  ],
  [
    /Election Safety: (n\d+) voted/,
    "$1 voted for two candidates in the same term.",
    "$1 在同一个任期内给两个候选人投了票。",
    ONE_LEADER,
  ],
  [
    /Election Safety|two leaders|one leader a term/,
    "One term had two leaders.",
    "同一个任期出现了两个领导者。",
    ONE_LEADER,
  ],
  [
    /a vote given in a term is never changed/,
    "A node changed its vote within a term.",
    "一个节点在同一任期内改变了投票。",
    ONE_LEADER,
  ],
  [
    /Commit \(5.4.2\): (n\d+)/,
    "$1 committed an entry of an earlier term, which could still be lost.",
    "$1 提交了一个旧任期的条目，而这个条目仍可能丢失。",
    MAJORITY_FIRST,
  ],
  [
    /Commit: (n\d+).*no quorum/,
    "$1 committed an entry that too few nodes had saved.",
    "$1 提交了一个条目，但保存它的节点太少。",
    MAJORITY_FIRST,
  ],
  [
    /Commit: (n\d+)/,
    "$1 treated an entry as committed too early.",
    "$1 过早地认为一个条目已提交。",
    MAJORITY_FIRST,
  ],
  [
    /State Machine Safety|applied values differ|do not reach the same state|differ between/,
    "The nodes disagree about the commands that they execute.",
    "各节点执行的命令不一致。",
    SAME_LOGS,
  ],
  [
    /contradicts the one that is committed/,
    "A leader tried to replace an entry that was already committed.",
    "领导者试图替换一个已提交的条目。",
    COMMITTED_STAYS,
  ],
  [
    /Log Matching/,
    "Two logs have the same entry, but differ before it or in its content.",
    "两份日志有相同的条目，但条目的内容或之前的条目不同。",
    SAME_LOGS,
  ],
  [
    /Durability|when it is durable|is not durable|is durable|before it is on its disk/,
    "A node relied on data that was not on its disk yet.",
    "一个节点依赖了尚未写入磁盘的数据。",
    WRITE_FIRST,
  ],
  [
    /Fresh reads: (n\d+)/,
    "$1 answered a read with outdated data.",
    "$1 用过时的数据响应了读请求。",
    FRESH_READS,
  ],
  [
    /not linearizable, key (\S+):/,
    "A client got a wrong result for the key $1.",
    "客户端读到了键 $1 的错误结果。",
    FRESH_READS,
  ],
  [
    /wrong answer|was known before this request/,
    "A client got a wrong result.",
    "客户端得到了错误的结果。",
    FRESH_READS,
  ],
  [
    /PreVote \(|Stickiness \(/,
    "A node disturbed a leader that was still working.",
    "一个节点干扰了仍在正常工作的领导者。",
    say(
      "While a majority hears a leader, no node may raise its term or get a vote.",
      "只要多数节点还能收到领导者的消息，任何节点都不得提高任期或获得选票。",
    ),
  ],
  [
    /Transfer \(/,
    "A leader handed over to a node that lacked entries.",
    "领导者把领导权移交给了缺少条目的节点。",
    say(
      "A leader must send all its entries to its successor before it lets the successor campaign.",
      "领导者必须先把所有条目发给继任者，然后才能让它竞选。",
    ),
  ],
  [
    /Removal \(/,
    "A leader continued to lead after its removal.",
    "领导者被移除之后仍在领导。",
    say(
      "A leader must step down when its own removal is committed.",
      "当移除自己的配置被提交后，领导者必须卸任。",
    ),
  ],
  [
    /Quiescence \(/,
    "A group stopped its heartbeats although it had work to do.",
    "一个组在还有工作要做时停止了心跳。",
    say(
      "A group may stop its heartbeats only if all members have all entries, and know that they are committed.",
      "只有当所有成员都拥有全部条目并且知道它们已提交时，组才可以停止心跳。",
    ),
  ],
  [
    /no write succeeds|no leader|was not applied by|never answered|took longer|does not finish|accepts no command|failed to reach agreement|one leader, got none|test timed out|has not ended|only \d+ decided|unable to find a leader/,
    "The cluster stopped making progress.",
    "集群不再有进展。",
    PROGRESS,
  ],
  [
    /assertion|a bug|breaks an invariant|: from n\d+ /,
    "A node noticed that its own state is impossible.",
    "一个节点发现自己处于不可能出现的状态。",
    OWN_CHECKS,
  ],
];

export function meaningOf(violation: string): Meaning {
  for (const [pattern, english, chinese, promise] of MEANINGS) {
    const match = pattern.exec(violation);
    if (match) {
      return { headline: say(english, chinese).replace("$1", match[1]), promise };
    }
  }
  return {
    headline: violation.split("\n")[0].split(/: (?=n\d+ (leader|follower|candidate|pre))/)[0],
    promise: "",
  };
}

// Returns the request of a client that a checker has rejected. The checkers write a request as `@CALL..RETURN client N`.
export function rejectedCall(violation: string, run: Run): RunEvent | undefined {
  const [, at, client] =
    /@(\d+)\.\.\S+ client (\d+)/.exec(violation.split("does not fit into it").at(-1)!) ?? [];
  return run.calls.find(({ record }) => record.at === Number(at) && record.client === Number(client));
}

// Returns what is wrong with the result of a rejected request.
export function mistakeOfResult(call: RunEvent, run: Run): Mistake {
  const event = call.answer ?? call;
  const mistake = (english: string, chinese: string, write?: RunEvent) => ({
    rule: "result",
    event,
    text: say(english, chinese),
    related: write ? [write.answer ?? write, call, write] : [call],
  });
  // Each value that the simulator writes is a unique number with a semicolon.
  const seen: string[] = event.record.result?.match(/\d+;/g) ?? [];
  const copiesOf = ({ record }: RunEvent) =>
    seen.filter((value) => value === record.value.match(/\d+;/)?.[0]).length;
  const writes = run.calls.filter(
    (other) => other !== call && other.record.key === call.record.key && other.record.value,
  );
  const isOverwritten = (write: RunEvent) =>
    writes.some(
      (other) =>
        other.record.name !== "append" &&
        copiesOf(other) > 0 &&
        (other.answer?.record.name !== "done" || other.until! > write.time),
    );
  const repeated = writes.find((write) => copiesOf(write) > 1);
  const refused = writes.find((write) => copiesOf(write) > 0 && write.answer?.record.name === "refused");
  const lost = writes.findLast(
    (write) =>
      write.answer?.record.name === "done" &&
      write.until! < call.time &&
      copiesOf(write) === 0 &&
      !isOverwritten(write),
  );
  if (repeated) {
    return mistake(
      "The result contains the value of step $3 twice: this request was executed twice.",
      "结果中第 $3 步的值出现了两次：这个请求被执行了两次。",
      repeated,
    );
  }
  if (refused) {
    return mistake(
      "The result contains the value of step $3, although its client was told in step $1 that this request had no effect.",
      "结果中包含第 $3 步的值，但客户端在第 $1 步得知那个请求没有生效。",
      refused,
    );
  }
  if (lost) {
    const request = nameOfRequest(lost.record);
    return mistake(
      `The result lacks the effect of ${request}. This write had succeeded (step $1) before the request began (step $2).`,
      `结果中缺少 ${request} 的效果。这次写入在请求开始（第 $2 步）之前就已经成功了（第 $1 步）。`,
      lost,
    );
  }
  return mistake(
    "No order of the clients' requests explains this result.",
    "无论客户端的请求按什么顺序生效，都无法解释这个结果。",
  );
}
