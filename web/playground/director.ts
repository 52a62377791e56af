// Director: executes the script of a story. A script causes the events that it needs, and waits for conditions, so
// it depends neither on the seed nor on the exact times of the core.
import { say } from "../common/page";
import type { TraceRecord } from "../run/run";
import { type NodeState, isResponsive, lastIndexOf, leaderOf } from "./core";
import type { Session } from "./session";

export interface Story {
  id: string;
  title: string;
  nodes: number;
  isBasic: boolean; // see Setup
  whatIf?: { bug: string; title: string }; // `bug` is in tests/planted_bugs/core.toml
  script(director: Director): void;
}

// A caption, and the time at which the story pauses to show it.
export interface Chapter {
  time: number;
  text: string;
}

const LONGEST_WAIT = 20_000_000;

// All functions throw an Error if the cluster does not behave as the script expects.
export class Director {
  readonly chapters: Chapter[] = [];
  readonly hasBug: boolean;

  constructor(private readonly session: Session) {
    this.hasBug = session.setup.plantedBug !== "";
  }

  say(english: string, chinese: string) {
    this.chapters.push({ time: this.session.now, text: say(english, chinese) });
  }

  node(id: number): NodeState {
    return this.session.state.nodes.find((node) => node.id === id)!;
  }

  // Returns the id of the newest leader that is not frozen, or 0.
  leader(): number {
    return leaderOf(this.session.state)?.id ?? 0;
  }

  // Returns the commands in the log of a node, as one word.
  commands(id: number): string {
    return this.node(id)
      .entries.map((entry) => entry.command ?? "")
      .join("");
  }

  // Returns the milliseconds until the timer of a node fires.
  timeLeft(id: number): number {
    return ((this.node(id).timer?.until ?? Infinity) - this.session.now) / 1000;
  }

  act(...actions: string[]) {
    actions.forEach((action) => this.session.act(action));
  }

  // Executes an action for each link between two sets of nodes.
  actOnLinks(verb: string, nodes: number[], peers: number[]) {
    nodes.forEach((node) => this.act(...peers.map((peer) => `${verb} ${node} ${peer}`)));
  }

  expect(condition: boolean, expected = "the outcome of the script") {
    if (!condition) {
      const problem = this.session.state.violation ?? `${expected} does not hold`;
      throw new Error(`The story has failed after caption ${this.chapters.length}: ${problem}`);
    }
  }

  wait(milliseconds: number) {
    this.session.seek(this.session.now + 1000 * milliseconds);
    this.expect(!this.session.state.violation);
  }

  until(condition: () => boolean) {
    const deadline = this.session.now + LONGEST_WAIT;
    while (!condition()) {
      const before = this.session.now;
      this.session.step();
      this.expect(before < this.session.now && this.session.now < deadline, String(condition));
    }
  }

  // Waits for the next event whose record has these fields, and returns the record.
  untilEvent(fields: Partial<TraceRecord>): TraceRecord {
    const { records } = this.session.run;
    const known = records.length;
    const find = () =>
      records.slice(known).find((record) => Object.keys(fields).every((key) => record[key] === fields[key]));
    this.until(() => find() !== undefined);
    return find()!;
  }

  untilViolation(pattern: RegExp) {
    this.until(() => pattern.test(this.session.state.violation ?? ""));
  }

  // Waits until these nodes have the log and the commit index of the leader. By default, waits for all members.
  untilInSync(...ids: number[]) {
    this.until(() => {
      const { state } = this.session;
      const leader = leaderOf(state);
      const isInSync = (node: NodeState) =>
        !isResponsive(state, node) ||
        (node.leader === leader!.id &&
          lastIndexOf(node) === lastIndexOf(leader!) &&
          node.committed === lastIndexOf(leader!));
      return !!leader && (ids.length > 0 ? ids : leader.voters).every((id) => isInSync(this.node(id)));
    });
  }

  // Lets a node campaign, and waits until it has won. A node with an old term needs two attempts, because it learns
  // the current term from the answers to the first one.
  elect(id: number) {
    for (let attempt = 0; attempt < 2 && this.leader() !== id; attempt++) {
      this.act(`campaign ${id}`);
      this.until(() => ["leader", "follower"].includes(this.node(id).role));
    }
    this.expect(this.leader() === id);
  }

  // Lets n1 and n2 campaign while their link is cut, so that neither yields to the other one. Returns when the other
  // nodes have granted their PreVotes, and before n1 and n2 request votes.
  startRivalCampaigns() {
    this.act("cut 1 2", "campaign 1", "campaign 2");
    this.wait(30);
    this.act("repair-link 1 2");
  }

  // Proposes a command to the leader, and waits until it is committed.
  commit(command: string) {
    const leader = this.leader();
    this.act(`propose ${leader} ${command}`);
    const index = lastIndexOf(this.node(leader));
    this.until(() => this.node(leader).committed >= index);
  }

  // Begins with n1 as the leader, and the command `a` committed at all nodes.
  establishLeader() {
    this.elect(1);
    this.commit("a");
    this.untilInSync();
  }
}
