// EventsView: the sentence about the newest event, the earlier events, and the causes of an event.
import { html, say } from "../common/page";
import { causesOf } from "../run/causes";
import { type RunEvent, firstFrom } from "../run/run";
import { type Step, listOfSteps, stepsOf } from "../run/steps";
import { describe } from "../run/words";
import { Logs } from "../timeline/logs";
import { storyOf } from "../timeline/stories";
import { meaningOf } from "../timeline/violations";
import { sourcesOfEvent } from "./code";
import type { Player } from "./player";
import { setAttribute, setChildren, setKeyedChildren } from "./update";

const EARLIER_EVENTS = 8;
const INTRODUCTION = say(
  "There is no leader yet. The arc around a node is its timer. When it runs out, the node asks for votes.",
  "现在还没有领导者。节点外圈的弧线是它的计时器，计时器到期时节点会请求投票。",
);

export class EventsView {
  private readonly sentence = html("h1");
  private readonly sources = html("p", { class: "small sources" });
  readonly headline = html("div", { class: "headline" }, this.sentence, this.sources);
  private readonly earlier = html("ol", { class: "earlier" });
  readonly list = html("div", { class: "events" });
  chain: RunEvent[] = []; // the causes that are shown, which the diagram numbers too

  constructor(private readonly player: Player) {}

  render() {
    const { session, asked, error, isPlaying, showsEveryEvent } = this.player;
    const { violation } = session.state;
    const count = firstFrom(session.notable, session.now + 1);
    const newest = violation || showsEveryEvent ? session.currentEvent() : session.notable[count - 1];
    const event = asked ?? newest;
    const explained = asked ?? (violation ? newest : undefined);
    const problem = error ?? (asked ? undefined : violation);
    // A screen reader could not keep up with a run that is playing.
    setAttribute(this.sentence, "aria-live", isPlaying ? "off" : "polite");
    setAttribute(this.sentence, "class", problem ? "violation" : "");
    setChildren(this.sentence, [event, problem], () => [
      error ?? (problem && meaningOf(problem).headline) ?? (event ? describe(event).text : INTRODUCTION),
    ]);
    setChildren(this.sources, [event, problem, explained], () => {
      if (problem || !event) {
        return [!error && problem];
      }
      const why = html(
        "button",
        { class: "inline", onclick: () => this.player.ask(event) },
        say("Why?", "为什么？"),
      );
      const sources = sourcesOfEvent(event).filter(Boolean);
      return explained ? sources : [...sources, sources.length > 0 && " · ", why];
    });
    setChildren(this.list, [explained, asked], () => {
      const { run } = session;
      const steps = asked
        ? stepsOf(causesOf(asked, run))
        : explained
          ? storyOf({ run, clock: "steps" }, new Logs(run)).steps
          : [];
      this.chain = steps.map((step) => step.event);
      return explained ? this.createCauses(steps) : [this.earlier];
    });
    const earlier = session.notable
      .slice(Math.max(0, count - EARLIER_EVENTS), count)
      .filter((each) => each !== newest);
    setKeyedChildren(this.earlier, earlier.reverse(), (each) => this.createItem(each));
  }

  private createCauses(steps: Step[]) {
    const { player } = this;
    const close = html(
      "button",
      { class: "bare", onclick: () => player.ask(undefined) },
      say("Close", "关闭"),
    );
    return [
      html("h2", { class: "small" }, say("How it came to this", "事情的经过"), player.asked && close),
      listOfSteps(steps, (event) => player.ask(event)),
    ];
  }

  private createItem(event: RunEvent) {
    const time = html("time", {}, String(Math.round(event.time / 1000)));
    const onclick = () => this.player.ask(event);
    return html("li", {}, html("button", { onclick }, time, html("span", {}, describe(event).text)));
  }
}
