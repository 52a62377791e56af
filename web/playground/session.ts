// Session: one run of the playground, and the present time in it. The setup and the actions determine the run.
import { Run, type RunEvent, type TraceRecord, firstFrom } from "../run/run";
import { describe } from "../run/words";
import type { Core, State } from "./core";

export interface Setup {
  nodes: number;
  seed: number;
  isBasic: boolean; // switches off CheckQuorum and the empty entry of a new leader
  plantedBug: string;
}

export interface Action {
  time: number;
  text: string; // see lab/playground/action.h
}

export class Session {
  readonly run = new Run();
  actions: Action[] = [];
  notable: RunEvent[] = []; // the events that change the cluster
  now = 0;
  end = 0; // the latest time that the run has reached
  state!: State;

  // Starts a new run in `core`. Earlier sessions of this core must not be used afterwards.
  constructor(
    private readonly core: Core,
    readonly setup: Setup,
  ) {
    core.plantBug(setup.plantedBug);
    this.execute(`start ${setup.nodes} ${setup.seed}${setup.isBasic ? " basic" : ""}`);
  }

  seek(time: number) {
    this.execute(`seek ${Math.max(0, Math.round(time))}`);
  }

  // Goes to the next event at a node.
  step() {
    this.execute("step");
  }

  // Goes to the event before the current one.
  stepBack() {
    const { events } = this.run;
    this.seek(events[firstFrom(events, this.now) - 1]?.time ?? 0);
  }

  // Executes an action now. The actions and events after the present time are forgotten.
  act(text: string) {
    const time = this.now;
    const reply = this.core.execute(`act ${text}`);
    if (this.end > time) {
      const { records } = this.run;
      const future = records.findIndex((record) => record.at > time);
      this.run.truncate(future < 0 ? records.length : future);
      this.notable = this.run.events.filter(isNotable);
      this.actions = this.actions.filter((action) => action.time < time);
      this.end = time;
    }
    this.actions.push({ time, text });
    this.accept(reply);
  }

  // Returns the newest event. A step can consist of several events, of which the most important one is returned.
  currentEvent(): RunEvent | undefined {
    const { events } = this.run;
    const next = firstFrom(events, this.now + 1);
    const step = events.slice(firstFrom(events, events[next - 1]?.time ?? 0), next);
    return step.sort((a, b) => describe(b).weight - describe(a).weight)[0];
  }

  private execute(command: string) {
    this.accept(this.core.execute(command));
  }

  private accept({ now, state, records }: ReturnType<Core["execute"]>) {
    const known = this.run.events.length;
    records.forEach((record) => this.run.add(record));
    if (state.violation && this.run.violation === undefined) {
      this.run.events.at(-1)!.record.is_last = true; // an assertion may have interrupted this event
      this.run.add({ at: now, violation: state.violation } as unknown as TraceRecord);
    }
    this.run.events.slice(known).forEach((event) => isNotable(event) && this.notable.push(event));
    this.now = now;
    this.end = Math.max(this.end, now);
    this.state = state;
  }
}

function isNotable(event: RunEvent): boolean {
  return describe(event).weight === 2;
}
