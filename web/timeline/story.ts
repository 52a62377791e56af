// Story: one explanation that the timeline shows.
import type { Step } from "../run/steps";

export interface Story {
  // A story tells a broken rule, a suspicion, a fact such as a panic, the terms without a commit, or only the way to a
  // failed check.
  kind: "mistake" | "suspicion" | "fact" | "terms" | "check";
  rule?: string;
  where?: string; // the place in the code of another program
  isUnrelated?: boolean; // the mistake does not explain the failure of the test
  title: string;
  lead: Paragraph[];
  steps: Step[]; // the events that matter
  allSteps?: Step[];
  interval?: Interval; // what the diagram shows; by default, it shows the steps
}

export type Paragraph = [label: string, text?: string];

export interface Interval {
  from: number;
  until: number;
}
