// The stories that show how Raft works.
import { say } from "../common/page";
import type { Director, Story } from "./director";

function firstElection(d: Director) {
  d.say(
    "Three nodes must agree on a log of commands. For this, they need a leader. All of them begin as followers. The grey arc around a node is its election timer.",
    "三个节点要对一份命令日志达成一致，为此它们需要一个领导者。一开始它们都是跟随者。节点外圈的灰色弧线是它的选举计时器。",
  );
  const { node } = d.untilEvent({ name: "became pre-candidate" });
  if (d.hasBug) {
    d.wait(1);
    d.expect([1, 2, 3].every((id) => d.node(id).role === "pre-candidate"));
    d.say(
      "All timers were equally long, so all three nodes campaign at the same moment. If each one now voted for itself, the term would have no leader, and the next term would repeat the tie.",
      "所有计时器一样长，所以三个节点同时发起竞选。如果它们现在都投给自己，这个任期就没有领导者，下一个任期还会重演平局。",
    );
    d.until(() => d.leader() !== 0);
    return d.say(
      `Quorate has a second defence against ties: a node that hears a rival with a higher id gives up. So n${d.leader()} has won. This defence fails if the rivals cannot hear each other, as the story “A split vote” shows.`,
      `Quorate 对平局还有第二道防线：节点听到编号更大的对手就会退出，所以 n${d.leader()} 当选了。如果对手之间互相听不到，这道防线就会失效，见故事“选票被瓜分”。`,
    );
  }
  d.say(
    `Each timer has a random length, and that of n${node} has run out first. n${node} asks the others whether they would vote for it (PreVote).`,
    `每个计时器的长度是随机的，n${node} 的最先到期。n${node} 先询问其他节点是否愿意投票给它（预投票）。`,
  );
  const candidate = d.untilEvent({ name: "became candidate" }).node;
  d.say(
    `A majority would vote for n${candidate}, so it is now a candidate: it begins term 1, and votes for itself. Each term has its own colour.`,
    `多数节点愿意投票给 n${candidate}，于是它成为候选人：它开始任期 1，并投票给自己。每个任期有自己的颜色。`,
  );
  d.untilEvent({ name: "vote-answer", granted: true });
  d.say(
    "A node has granted its vote. Each node has only one vote in each term. It writes the vote to its disk before it answers, so that it cannot vote again after a crash.",
    "有一个节点同意投票。每个节点在每个任期只有一票。它先把这一票写入磁盘再答复，这样即使崩溃也不会重复投票。",
  );
  d.until(() => d.leader() !== 0);
  d.say(
    `n${d.leader()} has two of three votes, which is a majority. It is now the leader. Two majorities always share a node, so a term cannot have two leaders.`,
    `n${d.leader()} 得到三票中的两票，达到多数，成为领导者。任意两个多数派必有共同的节点，所以一个任期不可能有两个领导者。`,
  );
  d.wait(250);
  d.say(
    "The leader sends a heartbeat every 100 ms. Each heartbeat restarts the timer of a follower, so no new election begins. Next, a client proposes the command a.",
    "领导者每 100 毫秒发送一次心跳。每次心跳都会重置跟随者的计时器，所以不会发起新的选举。接下来，客户端发来命令 a。",
  );
  d.commit("a");
  d.say(
    "A majority has the entry on disk, so the leader has committed it: its square is filled. A committed entry is never lost.",
    "多数节点已把这个条目写入磁盘，于是领导者提交了它：方块变成实心。已提交的条目永远不会丢失。",
  );
  d.untilInSync();
  d.say(
    "The followers have learned that the entry is committed. All three nodes execute the same command.",
    "跟随者得知条目已提交。三个节点执行同一条命令。",
  );
}

function splitVote(d: Director) {
  d.act("crash 5");
  d.say(
    "A leader needs three of five votes, and n5 is down. Now n1 and n2 start an election at the same moment, while they cannot hear each other. Then two other links become slow.",
    "领导者需要五票中的三票，而 n5 已宕机。现在 n1 和 n2 在互相听不到的时候同时发起选举，随后另外两条链路变慢。",
  );
  d.startRivalCampaigns();
  d.act("slow-link 1 4", "slow-link 2 3");
  d.until(() => d.node(3).vote === 1 && d.node(4).vote === 2);
  d.say(
    "A node votes for the first suitable candidate that asks. n3 has voted for n1, and n4 for n2. Each candidate has also voted for itself.",
    "节点会把票投给第一个来请求的合格候选人。n3 投给了 n1，n4 投给了 n2。两个候选人也各自投给了自己。",
  );
  d.wait(130);
  d.expect(d.leader() === 0);
  d.say(
    "The slow requests have arrived too late. Each candidate has two votes, and no vote is left: the vote is split. Term 1 will never have a leader.",
    "慢链路上的请求来得太晚。两个候选人各得两票，再没有票可投：选票被瓜分了。任期 1 永远不会有领导者。",
  );
  d.act("repair-link 1 4", "repair-link 2 3");
  const { node } = d.untilEvent({ name: "became candidate" });
  d.say(
    `Raft does not resolve the tie, but tries again in a new term. The timers have random lengths, so another tie is unlikely. n${node} is the first to begin a new term.`,
    `Raft 不去裁决平局，而是在新的任期重试。计时器的长度是随机的，所以不太可能再次平局。n${node} 第一个开始新任期。`,
  );
  d.untilInSync();
  d.expect(d.node(d.leader()).term > 1);
  d.say(
    `n${d.leader()} leads term ${d.node(d.leader()).term}. The split vote has cost some time, but it has done no other harm.`,
    `n${d.leader()} 成为任期 ${d.node(d.leader()).term} 的领导者。选票瓜分只是耽误了一点时间，没有别的害处。`,
  );
}

function leaderCrash(d: Director) {
  d.establishLeader();
  d.say(
    "n1 leads, and the command a is committed. The entry before it is empty: in Quorate, each new leader first appends such an entry. Now n1 crashes.",
    "n1 是领导者，命令 a 已提交。它前面的条目是空的：在 Quorate 中，每个新领导者都先追加一个空条目。现在 n1 崩溃。",
  );
  d.act("crash 1");
  d.wait(200);
  d.say(
    "The followers get no notice of the crash. They only miss the heartbeats, so their timers run down.",
    "跟随者不会收到崩溃的通知。它们只是收不到心跳，计时器因此不断缩短。",
  );
  const { node } = d.untilEvent({ name: "became pre-candidate" });
  d.say(
    `The timer of n${node} has run out. Before it begins a new term, it asks whether the others would vote for it (PreVote). So a node with a bad connection cannot disturb a working leader.`,
    `n${node} 的计时器到期了。在开始新任期之前，它先询问其他节点是否愿意投票给它（预投票）。这样，网络不好的节点就不会打扰正常工作的领导者。`,
  );
  d.until(() => d.leader() !== 0);
  d.expect(d.commands(d.leader()) === "a");
  d.say(
    `n${d.leader()} is the new leader. Its log contains a, because a node votes only for a candidate whose log is at least as up to date as its own. A client now proposes b.`,
    `n${d.leader()} 是新的领导者。它的日志里有 a，因为节点只投票给日志至少和自己一样新的候选人。现在客户端发来命令 b。`,
  );
  d.commit("b");
  d.say(
    "b is committed without n1, because a majority is sufficient. Now n1 restarts with the data on its disk.",
    "没有 n1，b 也提交了，因为多数节点就足够了。现在 n1 用磁盘上的数据重新启动。",
  );
  d.act("restart 1");
  d.untilInSync();
  d.expect(d.commands(1) === "ab");
  d.say(
    "n1 has learned of the new term, follows the new leader, and has received the entries that it missed. No command was lost.",
    "n1 得知了新任期，跟随新的领导者，并补上了错过的条目。没有丢失任何命令。",
  );
}

function figure8(d: Director) {
  d.establishLeader();
  d.say(
    "Is an entry safe as soon as a majority has it? Figure 8 of the Raft paper shows that it is not. n1 leads term 1. Its next entry, b, will reach only n2.",
    "一个条目只要存到多数节点上就安全了吗？Raft 论文的图 8 说明并非如此。n1 是任期 1 的领导者，它的下一个条目 b 只会到达 n2。",
  );
  d.actOnLinks("cut", [1], [3, 4, 5]);
  d.act("propose 1 b");
  d.until(() => d.node(1).stable === 2 && d.node(2).stable === 2);
  d.say(
    "(a) Two of five nodes have b. Now n1 crashes. n3 and n4 can elect n5, because they do not have b either.",
    "(a) 五个节点中有两个有 b。现在 n1 崩溃。n3 和 n4 也没有 b，所以它们可以选 n5 当领导者。",
  );
  d.act("crash 1");
  d.elect(5);
  d.actOnLinks("repair-link", [1], [3, 4, 5]);
  d.actOnLinks("cut", [5], [2, 3, 4]);
  d.act("propose 5 c");
  d.until(() => d.node(5).stable === 2);
  d.say(
    "(b) n5 leads term 2, and has appended c at the same index as b. It crashes before c reaches another node. n1 restarts, and is elected again.",
    "(b) n5 是任期 2 的领导者，在 b 所在的位置追加了 c。c 还没到达其他节点，n5 就崩溃了。n1 重启并再次当选。",
  );
  d.act("crash 5", "restart 1");
  d.elect(1);
  d.act("cut 1 4");
  if (d.hasBug) {
    d.untilViolation(/^Commit \(5\.4\.2\)/);
    return d.say(
      "(c) n1 has counted three copies of b, and has committed it. The checker stops the run, because n5 can still be elected and replace b by c. Switch the rule on to see how.",
      "(c) n1 数到 b 有三个副本，就提交了它。检查器停止了运行，因为 n5 仍然可能当选，并用 c 覆盖 b。恢复这条规则，就能看到覆盖的过程。",
    );
  }
  d.untilEvent({ kind: "received", name: "append-accepted", from: 3, match: 2 });
  d.expect(d.node(1).committed < 2);
  d.say(
    "(c) n1 leads term 3, and has copied b to n3. A majority has b, but n1 does not commit it, because b is from an earlier term. Now n1 crashes again, and n5 returns.",
    "(c) n1 是任期 3 的领导者，已把 b 复制到 n3。多数节点都有 b，但 n1 不提交它，因为 b 来自更早的任期。现在 n1 再次崩溃，n5 回来了。",
  );
  endFigure8(d);
}

function endFigure8(d: Director) {
  d.act("crash 1", "restart 5");
  d.actOnLinks("repair-link", [5], [2, 3, 4]);
  d.elect(5);
  d.say(
    "n5 has won. Its last entry is from term 2, and those of the voters are from term 1. So its log counts as more up to date, although it lacks b.",
    "n5 赢得了选举。它的最后一个条目来自任期 2，而投票者的来自任期 1。所以尽管没有 b，它的日志仍然算更新。",
  );
  d.until(() => [2, 3, 4].every((id) => d.commands(id) === "ac"));
  d.say(
    "(d) n5 has replaced b by c, although a majority had b. This does no harm, because b was never committed, and no client was told that it succeeded.",
    "(d) 尽管多数节点有过 b，n5 还是用 c 覆盖了它。这没有害处，因为 b 从未提交，也没有客户端被告知它成功了。",
  );
  d.commit("d");
  d.untilInSync();
  d.say(
    "A leader counts copies only for entries of its own term, such as d. Earlier entries, such as c, are committed together with them. This is rule 4.",
    "领导者只为自己任期的条目（比如 d）统计副本。更早的条目（比如 c）随它们一起提交。这就是规则 4。",
  );
}

function partition(d: Director) {
  d.establishLeader();
  d.say(
    "n1 leads five nodes. Now the network splits: n1 and n2 are on one side, and n3, n4 and n5 on the other. A client then proposes x to n1.",
    "n1 领导五个节点。现在网络分区：n1 和 n2 在一边，n3、n4 和 n5 在另一边。随后客户端向 n1 发送命令 x。",
  );
  d.actOnLinks("cut", [1, 2], [3, 4, 5]);
  d.act("propose 1 x");
  d.wait(100);
  d.expect(d.commands(2) === "ax" && d.node(1).committed === 2);
  d.say(
    "n1 and n2 have x, but two of five are no majority. n1 cannot commit x, and the client has to wait.",
    "n1 和 n2 有了 x，但五个中的两个不是多数。n1 无法提交 x，客户端只能等待。",
  );
  d.until(() => d.node(1).role !== "leader");
  d.say(
    "n1 has not heard from a majority for a whole election timeout, so it has stopped leading (CheckQuorum). Clients now get a refusal, and can try another node.",
    "n1 在整个选举超时内都没有收到多数节点的消息，于是不再担任领导者（CheckQuorum）。客户端现在会被拒绝，可以去试别的节点。",
  );
  d.until(() => d.leader() !== 0);
  d.commit("y");
  d.say(
    `The other side is a majority. It has elected n${d.leader()}, and has committed y. The colours show that the two sides are in different terms. Now the network is repaired.`,
    `另一边是多数派，它们选出了 n${d.leader()} 并提交了 y。从颜色可以看出两边处于不同的任期。现在网络恢复。`,
  );
  d.actOnLinks("repair-link", [1, 2], [3, 4, 5]);
  d.untilInSync();
  d.expect(d.commands(1) === "ay" && d.commands(2) === "ay");
  d.say(
    "n1 and n2 have deleted x, which was never committed, and have received y. Only the majority made progress, so the cluster never had two histories.",
    "n1 和 n2 删除了从未提交的 x，并收到了 y。只有多数派能够前进，所以集群从来没有出现两份历史。",
  );
}

function membershipChange(d: Director) {
  d.establishLeader();
  d.act("restart 4", "restart 5", "slow-disk 2", "slow-disk 3");
  d.say(
    "n2 and n3 have slow disks, and the new nodes n4 and n5 are to replace them. A direct switch would be unsafe: n2 and n3 are a majority of the old members, and n4 and n5 of the new ones. Both pairs could elect a leader.",
    "n2 和 n3 的磁盘很慢，要用新节点 n4 和 n5 替换它们。直接切换并不安全：n2 和 n3 是旧成员的多数，n4 和 n5 是新成员的多数，两边都可能选出领导者。",
  );
  d.act("change 1 {1,4,5}");
  d.say(
    "So n1 first appends a joint configuration, marked J. From now on, each decision needs a majority of the old members and a majority of the new members.",
    "所以 n1 先追加一个联合配置，标记为 J。从现在起，每个决定都需要旧成员的多数和新成员的多数同时同意。",
  );
  if (d.hasBug) {
    return commitWithNewMembers(d);
  }
  d.untilEvent({ kind: "received", name: "append-accepted", match: 3 });
  d.expect(d.node(1).committed === 2);
  d.say(
    "A majority of the new members has the entry. But n1 does not commit it yet, because the disks of n2 and n3 are still writing.",
    "新成员的多数已经有了这个条目。但 n1 还不能提交，因为 n2 和 n3 的磁盘还在写。",
  );
  d.until(() => d.node(1).committed === 3);
  d.say(
    "Both majorities have the joint configuration, so it is committed. n1 now appends the final configuration, marked C, which contains only the new members.",
    "两个多数派都有了联合配置，于是它被提交。n1 接着追加最终配置，标记为 C，其中只有新成员。",
  );
  d.until(() => d.node(2).removed && d.node(3).removed);
  d.say(
    "The final configuration is committed, and n1 has notified n2 and n3 of their removal. They can be switched off. Finally, n1 transfers its leadership to n4.",
    "最终配置已提交，n1 也通知了 n2 和 n3 它们已被移除，可以关机了。最后，n1 把领导权转交给 n4。",
  );
  d.act("crash 2", "crash 3", "transfer 1->4");
  d.until(() => d.leader() === 4);
  d.commit("b");
  d.untilInSync();
  d.say(
    "n4 leads, and has committed b. Two of the three original members are gone, and the cluster still works.",
    "n4 成为领导者并提交了 b。最初的三个成员走了两个，集群照常工作。",
  );
}

function commitWithNewMembers(d: Director) {
  d.untilViolation(/^Commit: .*no quorum/);
  d.say(
    "n1 has committed the joint configuration with the new majority alone, while n2 and n3 are still writing it. If these two crashed now, they would know only the old members, of which they are a majority. They could elect a second leader, and split the cluster in two.",
    "n1 只凭新成员的多数就提交了联合配置，而 n2 和 n3 还在写盘。如果它们此刻崩溃，重启后就只知道旧成员，而它们正是旧成员的多数，可以选出第二个领导者，使集群一分为二。",
  );
}

function snapshot(d: Director) {
  d.establishLeader();
  d.say(
    "A log cannot grow forever. This story shows how a node deletes old entries. First, n3 crashes and misses three commands.",
    "日志不能无限增长。这个故事展示节点如何删除旧条目。首先，n3 崩溃并错过三条命令。",
  );
  d.act("crash 3");
  ["b", "c", "d"].forEach((command) => d.commit(command));
  d.say(
    "n1 has executed all these commands, so its state contains their effects. It now saves this state as a snapshot.",
    "n1 已执行所有这些命令，它的状态包含了这些命令的效果。现在它把这个状态保存为快照。",
  );
  d.act("snapshot 1");
  d.commit("e");
  d.expect(d.commands(1) === "e");
  d.say(
    "n1 has deleted the entries that the snapshot covers, and has appended e after them. Now n3 restarts. It needs entries that n1 no longer has.",
    "n1 删除了快照覆盖的条目，并在其后追加了 e。现在 n3 重启，它需要的条目 n1 已经没有了。",
  );
  d.act("restart 3");
  d.untilEvent({ kind: "sends", name: "install-snapshot" });
  d.wait(8);
  d.say("So n1 sends its snapshot instead, marked S.", "于是 n1 改为发送快照，标记为 S。");
  if (d.hasBug) {
    d.untilViolation(/acknowledgement/);
    return d.say(
      "n3 has acknowledged the snapshot before its disk has it. After a crash, n3 would have its old log again, but n1 would count on the new one.",
      "n3 在快照写入磁盘之前就确认了它。一旦崩溃，n3 又会回到旧日志，而 n1 却以为它有新的。",
    );
  }
  d.until(() => d.node(3).base > 0);
  d.say(
    "n3 has written the snapshot to its disk, and has replaced its whole log by it. Only now does it answer.",
    "n3 把快照写入磁盘，并用它替换了整个日志。直到这时它才答复。",
  );
  d.untilInSync();
  d.expect(d.commands(3) === "e");
  d.say(
    "n3 has received e as usual, and has the same state as the others. n2 still has its whole log, because each node decides for itself when it takes a snapshot.",
    "n3 照常收到了 e，状态与其他节点相同。n2 仍保留完整的日志，因为每个节点自己决定何时做快照。",
  );
}

function slowDisk(d: Director) {
  d.elect(1);
  d.untilInSync();
  d.act("slow-disk 2", "slow-disk 3");
  d.say(
    "Both followers have slow disks. This makes it easy to see when a node answers. A client now proposes x.",
    "两个跟随者的磁盘都很慢，这样就容易看清节点何时答复。现在客户端发来命令 x。",
  );
  d.act("propose 1 x");
  if (d.hasBug) {
    d.untilViolation(/acknowledgement/);
    return d.say(
      "A follower has acknowledged x while it has x only in memory. n1 would commit x. If both then crashed, the followers could elect a leader without x, and a committed command would be lost.",
      "一个跟随者在 x 还只在内存里时就确认了它。n1 会因此提交 x。如果两者随后都崩溃，跟随者可能选出一个没有 x 的领导者，已提交的命令就丢了。",
    );
  }
  d.wait(80);
  d.expect(d.commands(2) === "x" && d.node(2).stable === 0 && d.node(1).committed === 0);
  d.say(
    "All three nodes have x. But its squares at the followers are dashed: they have it only in memory. So they do not acknowledge it yet (rule 1).",
    "三个节点都有 x。但跟随者那里的方块是虚线：x 还只在内存里。所以它们暂不确认（规则 1）。",
  );
  d.until(() => d.node(1).committed === 1);
  d.say(
    "A follower has written x and has acknowledged it, so n1 has committed it. Now the power fails at all three nodes.",
    "一个跟随者写完 x 并确认了它，于是 n1 提交了 x。现在三个节点同时断电。",
  );
  d.act("crash 1", "crash 2", "crash 3");
  d.wait(100);
  d.say(
    "Only the disks are left. n2 and n3 restart, but the old leader does not.",
    "只剩下磁盘上的数据。n2 和 n3 重启，但原来的领导者没有。",
  );
  d.act("repair-disk 2", "repair-disk 3", "restart 2", "restart 3");
  d.until(() => d.leader() !== 0);
  d.commit("y");
  d.untilInSync();
  d.expect(d.commands(2) === "xy");
  d.say(
    "x has survived, because it was on the disks of a majority when it was committed.",
    "x 保住了，因为提交时它已经在多数节点的磁盘上。",
  );
}

export const BASICS: Story[] = [
  {
    id: "first-election",
    title: say("The first election", "第一次选举"),
    nodes: 3,
    isBasic: true,
    whatIf: { bug: "timeouts-all-alike", title: say("timeouts were not random", "超时时间不是随机的") },
    script: firstElection,
  },
  { id: "split-vote", title: say("A split vote", "选票被瓜分"), nodes: 5, isBasic: true, script: splitVote },
  {
    id: "leader-crash",
    title: say("The leader crashes", "领导者崩溃"),
    nodes: 5,
    isBasic: false,
    script: leaderCrash,
  },
  {
    id: "slow-disk",
    title: say("Slow disks", "慢磁盘"),
    nodes: 3,
    isBasic: true,
    whatIf: {
      bug: "append-acknowledged-before-it-is-durable",
      title: say("followers answered before writing", "跟随者先确认后写盘"),
    },
    script: slowDisk,
  },
  { id: "partition", title: say("A partition", "网络分区"), nodes: 5, isBasic: false, script: partition },
  {
    id: "figure-8",
    title: say("Figure 8 of the Raft paper", "Raft 论文的图 8"),
    nodes: 5,
    isBasic: true,
    whatIf: {
      bug: "older-terms-committed-by-counting",
      title: say("a majority always meant commit", "达到多数就一律提交"),
    },
    script: figure8,
  },
  {
    id: "membership-change",
    title: say("A membership change", "成员变更"),
    nodes: 3,
    isBasic: false,
    whatIf: {
      bug: "joint-committed-by-the-new-majority",
      title: say("only the new members counted", "只统计新成员"),
    },
    script: membershipChange,
  },
  {
    id: "snapshot",
    title: say("A snapshot", "快照"),
    nodes: 3,
    isBasic: false,
    whatIf: {
      bug: "snapshot-acknowledged-before-it-is-durable",
      title: say("snapshots were confirmed early", "快照先确认后写盘"),
    },
    script: snapshot,
  },
];
