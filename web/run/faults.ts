// Describes the faults of the simulator, of the lab suite and of the playground.
import { say } from "../common/page";
import type { TraceRecord } from "./run";

// By the name of a fault: its sentence in English and in Chinese. A stands for the node, and B for its peer.
const FAULTS: Record<string, [string, string]> = {
  "cut link": ["The link between $A and $B is cut.", "$A 和 $B 之间的链路被切断。"],
  "one-way cut link": ["Messages from $A no longer reach $B.", "$A 的消息无法再到达 $B。"],
  "slow link": ["The link between $A and $B becomes slow.", "$A 和 $B 之间的链路变慢。"],
  "slow disk": ["The disk of $A becomes slow.", "$A 的磁盘变慢。"],
  pause: ["$A freezes: it does nothing, but keeps its memory.", "$A 被冻结：它不再运行，但内存还在。"],
  "isolated machine": ["$A is cut off from all other nodes.", "$A 与其他所有节点断开。"],
};

// By the name of a fault: the sentence about its end.
const ENDS: Record<string, [string, string]> = {
  "cut link": ["The link between $A and $B works again.", "$A 和 $B 之间的链路恢复。"],
  "one-way cut link": ["Messages from $A reach $B again.", "$A 的消息又能到达 $B 了。"],
  "slow link": ["The link between $A and $B is fast again.", "$A 和 $B 之间的链路恢复正常速度。"],
  "slow disk": ["The disk of $A is fast again.", "$A 的磁盘恢复正常速度。"],
  pause: ["$A continues to run.", "$A 继续运行。"],
  "isolated machine": ["$A is connected again.", "$A 重新连上网络。"],
};

function fill([english, chinese]: [string, string], { node, peer }: TraceRecord): string {
  return say(english, chinese).replace("$A", `n${node}`).replace("$B", `n${peer}`);
}

export function describeFault(fault: TraceRecord): string {
  return fill(FAULTS[fault.name] ?? [`A fault begins: ${fault.name}.`, `故障开始：${fault.name}。`], fault);
}

export function describeFaultEnd(fault: TraceRecord): string {
  return fill(ENDS[fault.name] ?? [`A fault ends: ${fault.name}.`, `故障结束：${fault.name}。`], fault);
}
