// Describes the faults of the simulator, of the lab suite and of the playground.
import { say } from "../common/page";
import { formatDuration, listOf, namesOf } from "./phrases";
import { type TraceRecord, nodesOfFault } from "./run";

// By the name of a fault: its sentence in English and in Chinese. $A stands for the node, and $B for its peer.
const FAULTS: Record<string, [string, string]> = {
  "cut link": ["The link between $A and $B is cut.", "$A 和 $B 之间的链路被切断。"],
  "one-way cut link": ["Messages from $A no longer reach $B.", "$A 的消息无法再到达 $B。"],
  "slow link": ["The link between $A and $B becomes slow.", "$A 和 $B 之间的链路变慢。"],
  "slow disk": ["The disk of $A becomes slow.", "$A 的磁盘变慢。"],
  pause: ["$A freezes: it does nothing, but keeps its memory.", "$A 被冻结：它不再运行，但内存还在。"],
  "isolated machine": ["$A is cut off from all other nodes.", "$A 与其他所有节点断开。"],
  "unreliable network": ["The network begins to lose and delay messages.", "网络开始丢失和延迟消息。"],
  "late answers": ["The network begins to delay most answers.", "网络开始延迟大部分应答。"],
  "hanging disk": ["The disk of $A hangs.", "$A 的磁盘卡住了。"],
  "sick disk": [
    "From now on, each sync of $A takes 200 ms longer.",
    "从现在起，$A 的每次同步都多花 200 毫秒。",
  ],
  "starved process": [
    "From now on, $A runs for only a tenth of the time.",
    "从现在起，$A 只有十分之一的时间在运行。",
  ],
  "lossy links": [
    "From now on, the links of $A lose one packet in five.",
    "从现在起，$A 的链路丢失五分之一的数据包。",
  ],
  "lost large packets": [
    "From now on, the links of $A lose large packets.",
    "从现在起，$A 的链路丢失大数据包。",
  ],
  "lost large incoming packets": [
    "From now on, $A receives no large packets.",
    "从现在起，$A 收不到大数据包。",
  ],
  "narrow links": ["From now on, the links of $A carry little data.", "从现在起，$A 的链路带宽很低。"],
  "full disk": ["The disk of $A is full.", "$A 的磁盘满了。"],
  "failed read": ["Reads from the disk of $A fail.", "$A 的磁盘读取失败。"],
  "slow state machine": ["$A executes commands slowly.", "$A 执行命令变慢。"],
  crash: ["The machine of $A loses power.", "$A 所在的机器断电。"],
  kill: ["The process of $A is killed.", "$A 的进程被杀死。"],
  "repeated crash": ["$A begins to crash repeatedly.", "$A 开始反复崩溃。"],
  "power failure of all machines": ["All machines lose power.", "所有机器同时断电。"],
  "clock jump": ["The clock of $A jumps forward.", "$A 的时钟向前跳变。"],
  "black hole": ["A connection of $A silently loses all data.", "$A 的一条连接悄悄丢弃所有数据。"],
  "change of voters": ["An operator requests other members.", "运维人员请求变更成员。"],
  "leadership transfer": ["An operator requests another leader.", "运维人员请求转移领导权。"],
  "temporary group": ["$A creates another group, and removes it soon.", "$A 创建另一个组，随后将其删除。"],
  "failed write": ["A write to a disk fails.", "一次磁盘写入失败。"],
  "misdirected write": ["A disk writes data to the wrong place.", "磁盘把数据写到了错误的位置。"],
  "corrupt snapshot": ["A snapshot on a disk becomes corrupt.", "磁盘上的一个快照损坏。"],
  "corrupt log entry": ["An entry on a disk becomes corrupt.", "磁盘上的一个条目损坏。"],
  "corrupt logs of all nodes": [
    "All machines lose power, and entries on all disks become corrupt.",
    "所有机器断电，且所有磁盘上都有条目损坏。",
  ],
  "damaged disks of all nodes": [
    "All machines lose power, and all disks are damaged, perhaps beyond repair. The nodes may stop, but must not give wrong answers.",
    "所有机器断电，且所有磁盘都被损坏，可能无法修复。节点可以停止，但不得给出错误的结果。",
  ],
  "corrupt recent log entry": [
    "A recent entry on a disk will become corrupt.",
    "磁盘上一个较新的条目即将损坏。",
  ],
};

// By the name of a fault: the sentence about its end.
const ENDS: Record<string, [string, string]> = {
  "cut link": ["The link between $A and $B works again.", "$A 和 $B 之间的链路恢复。"],
  "one-way cut link": ["Messages from $A reach $B again.", "$A 的消息又能到达 $B 了。"],
  "slow link": ["The link between $A and $B is fast again.", "$A 和 $B 之间的链路恢复正常速度。"],
  "slow disk": ["The disk of $A is fast again.", "$A 的磁盘恢复正常速度。"],
  pause: ["$A continues to run.", "$A 继续运行。"],
  "isolated machine": ["$A is connected again.", "$A 重新连上网络。"],
  "unreliable network": ["The network is reliable again.", "网络恢复可靠。"],
  "late answers": ["The network no longer delays answers.", "网络不再延迟应答。"],
  all: ["All faults end.", "所有故障结束。"],
};

function fill([english, chinese]: [string, string], { node, peer }: TraceRecord): string {
  return say(english, chinese).replace("$A", `n${node}`).replace("$B", `n${peer}`);
}

// Returns whether the fault lasts for some time. The other faults happen at one moment.
export function hasDuration({ name, links }: TraceRecord): boolean {
  return (
    links !== undefined ||
    name in ENDS ||
    ["hanging disk", "full disk", "failed read", "slow state machine"].includes(name)
  );
}

// Returns whether the fault only crashes nodes. Each crash is an event of its own.
export function isCauseOfCrash({ name }: TraceRecord): boolean {
  return ["crash", "kill", "repeated crash", "power failure of all machines"].includes(name);
}

export function describeFault(fault: TraceRecord): string {
  const text = describeKind(fault);
  const duration = fault.until && hasDuration(fault) && formatDuration(fault.until - fault.at);
  return duration ? text + say(` This lasts ${duration}.`, `持续 ${duration}。`) : text;
}

export function describeKind(fault: TraceRecord): string {
  return fault.links
    ? describeLinks(fault)
    : fill(FAULTS[fault.name] ?? [`A fault begins: ${fault.name}.`, `故障开始：${fault.name}。`], fault);
}

function describeLinks(fault: TraceRecord): string {
  const links: string[] = fault.links.split(" ");
  const nodes = nodesOfFault(fault);
  const receiversOf = (node: number) => nodes.filter((other) => links.includes(`${node}>${other}`));
  const others = receiversOf(nodes[0]);
  const side = nodes.filter((node) => !others.includes(node));
  const isSplit =
    links.length === 2 * side.length * others.length &&
    side.every((a) => others.every((b) => links.includes(`${a}>${b}`) && links.includes(`${b}>${a}`)));
  if (isSplit && fault.name === "cut links") {
    return say(
      `The network splits: ${namesOf(side)} cannot reach ${namesOf(others)}.`,
      `网络分区：${namesOf(side)} 与 ${namesOf(others)} 无法互通。`,
    );
  }
  const list = listOf(links.map((link) => `n${link.replace(">", "→n")}`));
  return fault.name === "cut links"
    ? say(`Messages no longer arrive on these links: ${list}.`, `这些链路上的消息无法送达：${list}。`)
    : say(`These links become slow: ${list}.`, `这些链路变慢：${list}。`);
}

export function describeFaultEnd(fault: TraceRecord): string {
  return fill(ENDS[fault.name] ?? [`A fault ends: ${fault.name}.`, `故障结束：${fault.name}。`], fault);
}
