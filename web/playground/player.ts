// Player: the state of the page. It plays a session, which may be a story, and keeps the page's address up to date.
import { say } from "../common/page";
import type { RunEvent } from "../run/run";
import type { Core } from "./core";
import { type Chapter, Director, type Story } from "./director";
import { MISTAKES } from "./mistakes";
import { Session } from "./session";
import { BASICS } from "./stories";

export const STORIES = [...BASICS, ...MISTAKES];
const DEFAULT_SEED = 7;
const STORY_SPEED = 25;
const FREE_SPEED = 80;

export class Player {
  session!: Session;
  story?: Story;
  chapters: Chapter[] = [];
  isPlaying = false;
  speed = 0; // simulated milliseconds per real second
  showsEveryEvent = false; // true after a single step; otherwise, routine events are not described
  asked?: RunEvent; // the event whose causes are shown
  error?: string;
  private addressTimer = 0;

  constructor(
    private readonly core: Core,
    private readonly render: () => void,
  ) {}

  // Opens the run that these parameters of the address describe. docs/learning/playground.md lists them.
  open(parameters: URLSearchParams) {
    try {
      this.load(parameters);
      this.error = undefined;
    } catch (error) {
      this.load(new URLSearchParams("at=0"));
      this.error = say("This run cannot be opened. ", "无法打开这次运行。") + (error as Error).message;
    }
    this.showsEveryEvent = false;
    this.asked = undefined;
    this.render();
  }

  // Opens another run. The browser's back button returns to the current one.
  navigate(parameters: Record<string, string | number | undefined>) {
    const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== "");
    const next = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
    this.updateAddress();
    history.pushState(null, "", `#${next}`);
    this.open(next);
  }

  // Lets the time of one frame pass. A story pauses at its next caption. The caller renders the frame.
  advance(milliseconds: number) {
    const { session } = this;
    const pause = this.nextChapter()?.time ?? Infinity;
    const target = Math.min(session.now + Math.ceil(milliseconds * this.speed), pause);
    session.seek(target);
    if (session.now === pause || session.now < target) {
      this.setPlaying(false);
    }
  }

  setPlaying(isPlaying: boolean) {
    this.isPlaying = isPlaying;
    this.changed(false);
  }

  seek(time: number) {
    this.isPlaying = false;
    this.session.seek(time);
    this.changed(false);
  }

  step(direction: 1 | -1) {
    this.isPlaying = false;
    direction > 0 ? this.session.step() : this.session.stepBack();
    this.changed(true);
  }

  // Executes actions of the user. They end a story, but its planted bug remains.
  act(...actions: string[]) {
    try {
      actions.forEach((action) => {
        this.session.act(action);
        this.story = undefined;
        this.chapters = [];
      });
      this.changed(false, !this.isPlaying); // while the run plays, the next frames show the effect
    } catch (error) {
      this.error = (error as Error).message;
      this.render();
    }
  }

  ask(event: RunEvent | undefined) {
    this.isPlaying = false;
    this.asked = event;
    this.render();
  }

  nextChapter(): Chapter | undefined {
    return this.chapters.find((chapter) => chapter.time > this.session.now);
  }

  // Writes the run into the address. While the run is paused, the address also contains the time.
  updateAddress() {
    const { setup, actions, now } = this.session;
    const steps = actions.map(
      ({ time, text }) => `${time}:${encodeURIComponent(text).replaceAll("%20", "+")}`,
    );
    const parts = [
      this.story ? `story=${this.story.id}` : `nodes=${setup.nodes}`,
      `seed=${setup.seed}`,
      !this.story && setup.isBasic && "raft=basic",
      setup.plantedBug && `bug=${setup.plantedBug}`,
      !this.story && steps.length > 0 && `actions=${steps.join(";")}`,
      !this.isPlaying && `at=${now}`,
    ];
    history.replaceState(null, "", `#${parts.filter(Boolean).join("&")}`);
  }

  private changed(showsEveryEvent: boolean, rendersNow = true) {
    this.showsEveryEvent = showsEveryEvent;
    this.asked = this.error = undefined;
    // Browsers limit how often a page may change its address, and dragging causes many changes.
    clearTimeout(this.addressTimer);
    this.addressTimer = setTimeout(() => this.updateAddress(), 200);
    if (rendersNow) {
      this.render();
    }
  }

  private load(parameters: URLSearchParams) {
    clearTimeout(this.addressTimer);
    const [storyId, plantedBug] = [parameters.get("story"), parameters.get("bug") ?? ""];
    const story = STORIES.find((each) => each.id === storyId);
    if (storyId && !story) {
      throw new Error(say(`There is no story “${storyId}”.`, `没有名为“${storyId}”的故事。`));
    }
    if (plantedBug && !(story ? [story] : STORIES).some((each) => each.whatIf?.bug === plantedBug)) {
      throw new Error(say(`It has no bug “${plantedBug}”.`, `没有名为“${plantedBug}”的错误。`));
    }
    const session = new Session(this.core, {
      nodes: story?.nodes ?? Number(parameters.get("nodes") ?? 5),
      seed: Number(parameters.get("seed") ?? DEFAULT_SEED),
      isBasic: story?.isBasic ?? parameters.get("raft") === "basic",
      plantedBug,
    });
    const director = new Director(session);
    story ? story.script(director) : repeatActions(session, parameters.get("actions") ?? "");
    session.seek(Number(parameters.get("at") ?? director.chapters[0]?.time ?? 0));
    this.session = session;
    this.speed = story ? STORY_SPEED : FREE_SPEED;
    this.story = story;
    this.chapters = director.chapters;
    this.isPlaying = !story && !parameters.has("at");
  }
}

// Executes actions such as `430000:cut 1 2;460000:propose 2 a`.
function repeatActions(session: Session, actions: string) {
  for (const action of actions.split(";").filter(Boolean)) {
    const colon = action.indexOf(":");
    session.seek(Number(action.slice(0, colon)));
    session.act(action.slice(colon + 1));
  }
}
