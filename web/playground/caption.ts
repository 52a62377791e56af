// CaptionView: the current caption of a story, and the buttons that lead through the story.
import { html, say } from "../common/page";
import { buttonOfBug } from "./code";
import { type Player, STORIES } from "./player";
import { setChildren, setText } from "./update";

export class CaptionView {
  private readonly title = html("h2", { class: "small" });
  private readonly text = html("p", { "aria-live": "polite" });
  private readonly next = html("button", { class: "main", onclick: () => this.goOn() });
  private readonly back = html("button", { onclick: () => this.goBack() }, say("Back", "上一段"));
  private readonly whatIf = html("button", { class: "bare", onclick: () => this.switchBug() });
  private readonly story = html(
    "div",
    { class: "caption" },
    this.title,
    this.text,
    html("div", { class: "bar" }, this.next, this.back, this.whatIf),
  );
  private readonly bug = html("p", { class: "small violation" });
  readonly element = html("div", {}, this.bug, this.story);

  constructor(private readonly player: Player) {}

  render() {
    const { story, chapters, session, isPlaying } = this.player;
    const { plantedBug } = session.setup;
    setChildren(this.bug, [plantedBug], () =>
      plantedBug
        ? [say("This core has a planted bug: ", "这个核心被植入了错误："), buttonOfBug(plantedBug)]
        : [],
    );
    this.story.hidden = !story;
    if (!story) {
      return;
    }
    const index = Math.max(
      0,
      chapters.findLastIndex((chapter) => chapter.time <= session.now),
    );
    const isOver = index === chapters.length - 1;
    setText(this.title, `${story.title} · ${index + 1}/${chapters.length}`);
    setText(this.text, chapters[index].text);
    setText(
      this.next,
      isOver
        ? say("Next story", "下一个故事")
        : isPlaying
          ? say("Skip ahead", "跳到下一段")
          : say("Continue", "继续"),
    );
    this.back.disabled = session.now <= chapters[0].time;
    this.whatIf.hidden = !story.whatIf;
    setText(
      this.whatIf,
      plantedBug
        ? say("Switch the rule on", "恢复这条规则")
        : say("What if this rule were missing?", "如果没有这条规则呢？"),
    );
  }

  private goOn() {
    const { player } = this;
    const next = player.nextChapter();
    if (!next) {
      player.navigate({ story: STORIES[(STORIES.indexOf(player.story!) + 1) % STORIES.length].id });
    } else if (player.isPlaying) {
      player.seek(next.time);
    } else {
      player.setPlaying(true);
    }
  }

  private goBack() {
    const { chapters, session } = this.player;
    this.player.seek(chapters.findLast((chapter) => chapter.time < session.now)!.time);
  }

  private switchBug() {
    const { story, session } = this.player;
    const { seed, plantedBug } = session.setup;
    this.player.navigate({ story: story!.id, seed, bug: plantedBug ? "" : story!.whatIf!.bug });
  }
}
