// The actions that the user can choose for a node, a link, or the whole cluster.
import { html, say } from "../common/page";
import { type NodeState, type State, faultOfLink, hasFault, isResponsive, leaderOf } from "./core";
import { dialog, openDialog } from "./dialog";
import type { Player } from "./player";
import type { Session } from "./session";

const MOST_NODES = 9; // kMostNodes in lab/playground/action.h
type Choice = [label: string, ...actions: string[]] | false | undefined;

function openMenu(player: Player, title: string, choices: Choice[], near: Element) {
  const buttons = choices.map((choice) => {
    const [label, ...actions] = choice || [];
    const onclick = () => {
      dialog.close();
      player.act(...actions);
    };
    return label && html("button", { onclick }, label);
  });
  openDialog(title, buttons, near);
}

// Returns the letter that the next proposal contains.
export function nextCommand({ actions, now }: Session): string {
  const proposals = actions.filter(({ time, text }) => time < now && text.startsWith("propose"));
  return "abcdefghijklmnopqrstuvwxyz"[proposals.length % 26];
}

// Returns the action that sends the next command to the leader. Without a leader, another node will refuse it.
export function proposal(session: Session): string | undefined {
  const { state } = session;
  const receiver = leaderOf(state) ?? state.nodes.find((node) => isResponsive(state, node));
  return receiver && `propose ${receiver.id} ${nextCommand(session)}`;
}

function change(leader: NodeState, voters: number[]): string {
  return `change ${leader.id} {${voters.sort().join(",")}}`;
}

// Returns the actions that start a new node and add it, if this is possible now.
export function additionOfNode(state: State): string[] | undefined {
  const leader = leaderOf(state);
  const id = state.nodes.at(-1)!.id + 1;
  return leader && id <= MOST_NODES ? [`restart ${id}`, change(leader, [...leader.voters, id])] : undefined;
}

function requestsToLeader(state: State, id: number): Choice[] {
  const leader = leaderOf(state);
  if (!leader) {
    return [];
  }
  const others = leader.voters.filter((voter) => voter !== id);
  if (others.length === leader.voters.length) {
    return [[say("Add to the members", "加入成员"), change(leader, [...others, id])]];
  }
  return [
    leader.id !== id && [
      say("Transfer the leadership here", "把领导权转交给它"),
      `transfer ${leader.id}->${id}`,
    ],
    others.length > 0 && [say("Remove from the members", "从成员中移除"), change(leader, others)],
  ];
}

export function openNodeMenu(player: Player, id: number, near: Element) {
  const { state } = player.session;
  const node = state.nodes.find((each) => each.id === id)!;
  const peers = state.nodes.map((each) => each.id).filter((peer) => peer !== id);
  const faultyPeers = peers.filter((peer) => faultOfLink(state, id, peer));
  const responds = isResponsive(state, node);
  const command = nextCommand(player.session);
  const choices: Choice[] = [
    node.role === "down" ? [say("Restart", "重启"), `restart ${id}`] : [say("Crash", "崩溃"), `crash ${id}`],
    responds && [say("Freeze", "冻结"), `freeze ${id}`],
    hasFault(state, "pause", id) && [say("Unfreeze", "解冻"), `unfreeze ${id}`],
    hasFault(state, "slow disk", id)
      ? [say("Repair the disk", "恢复磁盘速度"), `repair-disk ${id}`]
      : [say("Slow down the disk", "让磁盘变慢"), `slow-disk ${id}`],
    faultyPeers.length < peers.length && [
      say("Cut all links", "切断所有链路"),
      ...peers.map((peer) => `cut ${id} ${peer}`),
    ],
    faultyPeers.length > 0 && [
      say("Repair all links", "恢复所有链路"),
      ...faultyPeers.map((peer) => `repair-link ${id} ${peer}`),
    ],
    responds && [say(`Propose “${command}” here`, `向它发送命令“${command}”`), `propose ${id} ${command}`],
    responds && node.role !== "leader" && [say("Start an election", "发起选举"), `campaign ${id}`],
    responds &&
      Math.min(node.committed, node.stable) > node.base && [
        say("Take a snapshot", "做快照"),
        `snapshot ${id}`,
      ],
    ...requestsToLeader(state, id),
  ];
  openMenu(player, `n${id}`, choices, near);
}

export function nameOfLink(a: number, b: number): string {
  return say(`Link between n${a} and n${b}`, `n${a} 和 n${b} 之间的链路`);
}

export function openLinkMenu(player: Player, a: number, b: number, near: Element) {
  const oneWay = (from: number, to: number): Choice => [
    say(`Cut only from n${from} to n${to}`, `只切断 n${from} 到 n${to} 的方向`),
    `cut-one-way ${from} ${to}`,
  ];
  const choices: Choice[] = [
    faultOfLink(player.session.state, a, b) && [say("Repair", "恢复"), `repair-link ${a} ${b}`],
    [say("Cut both directions", "双向切断"), `cut ${a} ${b}`],
    oneWay(a, b),
    oneWay(b, a),
    [say("Slow down", "变慢"), `slow-link ${a} ${b}`],
  ];
  openMenu(player, nameOfLink(a, b), choices, near);
}
