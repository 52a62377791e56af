// TimeScale: converts between times and the x coordinates of a diagram.

// A long gap between two events that the diagram compresses to the width of `length` microseconds.
export interface Fold {
  from: number;
  until: number;
  length: number;
}

export class TimeScale {
  folds: Fold[] = []; // sorted by time
  private left = 0;
  private origin = 0;
  private pixelsPerMicro = 1;

  // Maps the times from `from` to `until` to the coordinates from `left` to `right`.
  show(from: number, until: number, left: number, right: number) {
    this.left = left;
    this.origin = this.folded(from);
    this.pixelsPerMicro = (right - left) / (this.folded(until) - this.origin);
  }

  x(time: number): number {
    return this.left + (this.folded(time) - this.origin) * this.pixelsPerMicro;
  }

  timeAt(x: number): number {
    let time = this.origin + (x - this.left) / this.pixelsPerMicro;
    for (const { from, until, length } of this.folds) {
      if (time <= from + length) {
        return time <= from ? time : from + ((time - from) / length) * (until - from);
      }
      time += until - from - length;
    }
    return time;
  }

  private folded(time: number): number {
    let folded = time;
    for (const { from, until, length } of this.folds) {
      if (time > from) {
        folded -= (Math.min(time, until) - from) * (1 - length / (until - from));
      }
    }
    return folded;
  }
}
