// The stories about mistakes that are common in a first implementation of Raft. Each story shows the correct
// behaviour, and with its planted bug the effect of the mistake.
import { say } from "../common/page";
import type { Director, Story } from "./director";

function staleTimer(d: Director) {
  // n1 gets the longest log, so that it will refuse to vote for n2.
  d.elect(1);
  d.untilInSync();
  d.act("crash 2", "crash 3", "propose 1 a");
  d.wait(50);
  d.act("crash 1", "restart 1");
  d.say(
    "A common mistake is a timer that keeps running when the role changes, and then fires in the new role. Here, n1 is alone and starts an election that it cannot win.",
    "一个常见的错误是：角色变了，计时器却继续运行，然后在新角色里触发。这里只剩 n1 一个节点，它发起一场赢不了的选举。",
  );
  d.act("campaign 1");
  d.wait(20);
  d.wait(d.timeLeft(1) - 100);
  d.say(
    "The timer of the pre-candidate n1 has almost run out. Now the other nodes restart, and n2 starts an election in term 2. Watch the arc around n1.",
    "预候选人 n1 的计时器快到期了。现在其他节点重启，n2 在任期 2 发起选举。注意看 n1 外圈的弧线。",
  );
  d.act("restart 2", "restart 3", "campaign 2");
  d.until(() => d.node(1).term === 2);
  d.act("slow-link 1 2");
  d.expect(d.node(1).role === "follower" && d.timeLeft(1) < 50 === d.hasBug);
  if (d.hasBug) {
    d.say(
      "n1 has learned of term 2, and has become a follower. But it has kept the timer of the pre-candidate, which is about to fire.",
      "n1 得知了任期 2，变成跟随者。但它保留了预候选人的计时器，而这个计时器马上就要到期。",
    );
    d.until(() => d.node(1).term === 3);
    d.say(
      "The link between n1 and n2 has become slow, so the old timer has fired before the first heartbeat of n2 arrived. Without CheckQuorum, n3 grants PreVotes although it has a leader. So n1 has begun term 3.",
      "n1 和 n2 之间的链路变慢了，n2 的第一次心跳还没到，旧计时器就触发了。没有 CheckQuorum 时，n3 即使有领导者也会同意预投票，于是 n1 开始了任期 3。",
    );
    d.until(() => d.node(2).term === 3);
    return d.say(
      "Term 3 has ended the term of n2 as soon as it began. No data is lost, but such a cluster changes its leader for no visible reason.",
      "n2 的任期刚开始就被任期 3 终结了。数据没有丢，但这样的集群会莫名其妙地更换领导者。",
    );
  }
  d.say(
    "n1 has learned of term 2, and has become a follower with a new timer. In Quorate, each timer is part of the state of a role, and is deleted together with it.",
    "n1 得知了任期 2，变成跟随者，并有了新的计时器。在 Quorate 中，计时器是角色状态的一部分，随角色一起被删除。",
  );
  d.wait(300);
  d.expect(d.leader() === 2 && d.node(1).term === 2);
  d.say(
    "The deadline of the old timer has passed without effect, and n2 leads undisturbed.",
    "旧计时器的到期时间过去了，什么也没发生，n2 安稳地担任领导者。",
  );
}

// Leaves n1 as the isolated leader of term 1, and n2 as the leader of term 2.
function replaceIsolatedLeader(d: Director) {
  d.establishLeader();
  d.say(
    "n1 leads term 1. Now it loses both of its links, but a client can still send it the command x.",
    "n1 是任期 1 的领导者。现在它的两条链路都断了，但客户端仍能向它发送命令 x。",
  );
  d.act("cut 1 2", "cut 1 3", "propose 1 x");
  d.wait(150);
  d.say(
    "n1 cannot commit x. It still leads, because this story uses Raft without CheckQuorum. The others miss its heartbeats, and n2 starts an election.",
    "n1 无法提交 x。它仍是领导者，因为这个故事使用没有 CheckQuorum 的 Raft。其他节点收不到它的心跳，n2 发起选举。",
  );
  d.elect(2);
  d.commit("y");
  d.untilInSync(3);
  d.expect(d.node(1).role === "leader");
}

function oldLeader(d: Director) {
  replaceIsolatedLeader(d);
  d.say(
    "There are two leaders now, but in different terms. Only n2 has a majority, and it has committed y. Now messages of the old leader reach n3 again.",
    "现在有两个领导者，但任期不同。只有 n2 拥有多数，它已提交 y。现在旧领导者的消息又能到达 n3 了。",
  );
  d.act("cut-one-way 3 1");
  if (d.hasBug) {
    d.untilViolation(/assertion failed/);
    return d.say(
      "n3 has refused the message of term 1, but its handler lacks a return statement, and goes on. It would follow n1 and accept its entries. An assertion of the core has stopped it.",
      "n3 拒绝了任期 1 的消息，但处理函数少了一个 return，继续往下执行。它本会跟随 n1 并接受它的条目，是核心里的一个断言阻止了它。",
    );
  }
  d.untilEvent({ kind: "sends", name: "stale-term" });
  d.expect(d.node(3).leader === 2);
  d.say(
    "n3 has compared the terms first. It answers with its own term, and does nothing else: its leader, its log and its timer stay the same. Now all links are repaired.",
    "n3 先比较任期。它用自己的任期答复，此外什么也不做：领导者、日志和计时器都保持不变。现在所有链路恢复。",
  );
  d.act("repair-link 1 2", "repair-link 1 3");
  d.untilInSync();
  d.expect(d.leader() === 2 && d.commands(1) === "ay");
  d.say(
    "n1 has learned of term 2, follows n2, and has replaced x by y. Its return has not disturbed the new leader.",
    "n1 得知了任期 2，跟随 n2，并用 y 替换了 x。它的归来没有打扰新的领导者。",
  );
}

function wrongTerm(d: Director) {
  replaceIsolatedLeader(d);
  d.say(
    "n2 leads term 2, but n1 does not know this. Now only the link between n1 and n3 is repaired. So n1 can learn of term 2 only from an answer of n3.",
    "n2 是任期 2 的领导者，但 n1 并不知道。现在只有 n1 和 n3 之间的链路恢复，所以 n1 只能从 n3 的应答中得知任期 2。",
  );
  d.act("repair-link 1 3");
  d.untilEvent({ kind: "received", name: "stale-term" });
  d.expect((d.node(1).role === "leader") === d.hasBug);
  if (d.hasBug) {
    d.say(
      "The answer contains term 2, but n1 still leads. This happens if the code compares its term with that of its own request (args.Term), and not with that of the answer (reply.Term).",
      "应答里带着任期 2，可 n1 仍是领导者。如果代码拿自己的任期去和请求的任期（args.Term）比较，而不是和应答的任期（reply.Term）比较，就会这样。",
    );
    d.act("propose 1 z");
    d.wait(500);
    d.expect(d.node(1).role === "leader" && d.node(1).committed === 1);
    return d.say(
      "n1 ignores one answer after another, and has even accepted the command z. It can never commit it, so its clients wait in vain.",
      "n1 忽略了一个又一个应答，甚至还接受了命令 z。它永远无法提交 z，它的客户端只能白等。",
    );
  }
  d.say(
    "The answer contains term 2, so n1 has stopped leading. Quorate compares the term of every request and every answer in one function, before a handler runs.",
    "应答里带着任期 2，于是 n1 不再担任领导者。Quorate 在同一个函数里比较每个请求和每个应答的任期，然后才调用处理函数。",
  );
  d.act("propose 1 z", "repair-link 1 2");
  d.untilInSync();
  d.expect(d.commands(1) === "ay");
  d.say(
    "n1 has refused the next command, z, so the client can try another node. Since the repair of its last link, n1 follows n2.",
    "n1 拒绝了下一条命令 z，客户端可以去试别的节点。最后一条链路恢复后，n1 开始跟随 n2。",
  );
}

function blockedHandler(d: Director) {
  d.establishLeader();
  d.say(
    "A handler that waits for a channel or a lock can block its whole node. The node does not crash, but it no longer answers. To show this, we freeze the leader n1.",
    "处理函数如果等待 channel 或锁，就可能卡住整个节点。节点没有崩溃，却不再应答。为了演示这一点，我们冻结领导者 n1。",
  );
  d.act("freeze 1");
  d.wait(150);
  d.say(
    "For the others, a blocked node looks like a crashed one. n2 starts an election. Its request to n1 will get no answer.",
    "在其他节点看来，卡住的节点和崩溃的节点没有区别。n2 发起选举，它发给 n1 的请求不会得到应答。",
  );
  d.act("campaign 2");
  d.untilEvent({ kind: "received", name: "pre-vote-answer", granted: true });
  if (d.hasBug) {
    d.say(
      "Two of three nodes would vote for n2, which would be sufficient. But n2 waits for the answers of all nodes.",
      "三个节点中已有两个愿意投票给 n2，本来足够了。但 n2 在等所有节点的应答。",
    );
    d.wait(1200);
    d.expect(d.leader() === 0);
    return d.say(
      "Each PreVote times out while its sender waits for n1, so no new term begins. One blocked node has stopped the whole cluster.",
      "每轮预投票都在等待 n1 时超时，新任期始终无法开始。一个卡住的节点拖垮了整个集群。",
    );
  }
  d.until(() => d.leader() === 2);
  d.commit("b");
  d.say(
    "n2 has won as soon as it had a majority, and has committed b. Quorate's core never waits: each answer is a separate event. But what if the same bug also blocks n3?",
    "n2 一得到多数票就当选，并提交了 b。Quorate 的核心从不等待：每个应答都是一个单独的事件。但如果同一个错误也卡住了 n3 呢？",
  );
  d.act("freeze 3", "propose 2 c");
  d.wait(400);
  d.expect(d.node(2).committed === 2);
  d.say(
    "c cannot be committed. A majority hides the first blocked node, so such a bug often shows only at the second failure. Now both nodes continue.",
    "c 无法提交。多数派会掩盖第一个卡住的节点，所以这类错误往往到第二次故障时才暴露。现在两个节点继续运行。",
  );
  d.act("unfreeze 1", "unfreeze 3");
  d.untilInSync();
  d.expect(d.commands(1) === "abc");
  d.say(
    "They have handled the messages that were waiting. n1 has become a follower, and c is committed.",
    "它们处理了积压的消息。n1 变成跟随者，c 也提交了。",
  );
}

function voteWithoutLogCheck(d: Director) {
  d.elect(1);
  d.untilInSync();
  d.say(
    "Elections seem to work even if voters ignore the logs, as long as all logs are equal. Here, n3 crashes, and then a client proposes a.",
    "只要所有日志都相同，即使投票者不看日志，选举似乎也能正常进行。这里 n3 先崩溃，然后客户端发来命令 a。",
  );
  d.act("crash 3");
  d.commit("a");
  d.untilInSync();
  d.say(
    "n1 and n2 have committed a, so it must never be lost. Now n1 crashes. n3 restarts with its empty log, and asks n2 for its vote.",
    "n1 和 n2 已提交 a，所以它绝不能丢失。现在 n1 崩溃。n3 带着空日志重启，并向 n2 请求投票。",
  );
  d.act("crash 1", "restart 3", "campaign 3");
  d.untilEvent({ kind: "sends", name: d.hasBug ? "vote-answer" : "pre-vote-answer", granted: d.hasBug });
  if (d.hasBug) {
    d.say(
      "n2 has not voted in term 2 yet, so it votes for n3. It has not compared the logs.",
      "n2 在任期 2 还没投过票，于是投给了 n3。它没有比较日志。",
    );
    d.untilViolation(/^Leader Completeness/);
    return d.say(
      "n3 leads without the committed command a. Followers copy the log of their leader, so the next command would overwrite a.",
      "n3 没有已提交的命令 a，却成了领导者。跟随者会照抄领导者的日志，所以下一条命令就会覆盖 a。",
    );
  }
  d.say(
    "n2 already refuses the PreVote, because its own log is more up to date. A majority has each committed entry, so each majority of voters contains such a node.",
    "n2 在预投票时就拒绝了，因为它自己的日志更新。每个已提交的条目都在多数节点上，所以任何多数派里都有这样一个节点。",
  );
  d.untilInSync();
  d.expect(d.leader() === 2 && d.commands(3) === "a");
  d.say(
    "Only n2 could win. It has copied a to n3, so nothing is lost.",
    "只有 n2 能当选。它把 a 复制给了 n3，什么也没丢。",
  );
}

function waitingCandidates(d: Director) {
  d.say(
    "n1 and n2 start an election at the same moment, while they cannot hear each other. n3 would vote for either of them, but then it crashes.",
    "n1 和 n2 在互相听不到的时候同时发起选举。n3 愿意投给其中任何一个，但随后它崩溃了。",
  );
  d.startRivalCampaigns();
  d.act("crash 3");
  d.wait(110);
  d.expect(d.node(1).role === "candidate" && d.node(2).role === "candidate");
  d.say(
    "Each candidate has voted for itself, and has refused the other one. Neither has lost yet, because n3 could still answer.",
    "两个候选人都投给了自己，并拒绝了对方。谁都还没有输，因为 n3 仍有可能应答。",
  );
  if (d.hasBug) {
    d.wait(1000);
    d.expect(d.timeLeft(1) === Infinity && d.timeLeft(2) === Infinity);
    return d.say(
      "These candidates have no timers, so they wait forever. A majority of the nodes works, but the cluster has no leader.",
      "这些候选人没有计时器，所以会永远等下去。多数节点都正常，集群却没有领导者。",
    );
  }
  const { node } = d.untilEvent({ name: "became candidate" });
  d.say(
    `A candidate has an election timer, too, with a new random length. That of n${node} has run out, and after a PreVote it begins term 2. In a new term, each node has a new vote.`,
    `候选人也有选举计时器，长度重新随机选取。n${node} 的到期了，它通过预投票后开始任期 2。在新的任期里，每个节点又有了一票。`,
  );
  d.untilInSync();
  d.say(
    `n${d.leader()} leads. Its rival has seen the higher term, has given up its own election, and has voted for it.`,
    `n${d.leader()} 成为领导者。它的对手看到更高的任期，放弃了自己的选举，把票投给了它。`,
  );
}

function mistake(id: string, title: string, script: Story["script"], whatIf: Story["whatIf"]): Story {
  return { id, title, nodes: 3, isBasic: true, whatIf, script };
}

export const MISTAKES: Story[] = [
  mistake("stale-timer", say("A timer of an earlier role", "旧角色的计时器"), staleTimer, {
    bug: "stale-timer-acts-in-the-next-role",
    title: say("timers outlived their role", "计时器不随角色结束"),
  }),
  mistake("old-leader", say("An old leader comes back", "旧领导者归来"), oldLeader, {
    bug: "lower-term-acted-upon",
    title: say("old terms were obeyed", "旧任期的消息仍被处理"),
  }),
  mistake("blocked-handler", say("A handler blocks", "处理函数卡住"), blockedHandler, {
    bug: "election-waits-for-every-answer",
    title: say("candidates waited for all answers", "候选人等待所有应答"),
  }),
  mistake("log-check", say("A candidate with an old log", "日志落后的候选人"), voteWithoutLogCheck, {
    bug: "vote-without-log-check",
    title: say("voters ignored the log", "投票时不检查日志"),
  }),
  mistake("wrong-term", say("The wrong terms are compared", "比较了错误的任期"), wrongTerm, {
    bug: "answers-terms-not-compared",
    title: say("terms of answers were ignored", "不看应答里的任期"),
  }),
  mistake("waiting-candidates", say("Two candidates wait", "两个候选人互相等待"), waitingCandidates, {
    bug: "candidates-wait-for-each-other",
    title: say("candidates had no timer", "候选人没有计时器"),
  }),
];
