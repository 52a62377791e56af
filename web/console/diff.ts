// Compares two texts word by word.

export interface Piece {
  kind: "same" | "del" | "ins";
  text: string;
}

const MOST_COMPARISONS = 1_000_000;

const wordsOf = (text: string) => text.match(/\\x..|[\w.-]+|[^]/gu) ?? [];

// Returns the shortest edit from `a` to `b`, by their longest common subsequence. If the lists are too long for this,
// the edit replaces all words.
function edit(a: string[], b: string[]): Piece[] {
  if (a.length * b.length > MOST_COMPARISONS || a.length === 0 || b.length === 0) {
    return [
      { kind: "del", text: a.join("") },
      { kind: "ins", text: b.join("") },
    ];
  }
  // common[i][j] is the length of the longest common subsequence of a[i…] and b[j…].
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
    }
  }
  const pieces: Piece[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (a[i] === b[j]) {
      pieces.push({ kind: "same", text: a[i++] });
      j++;
    } else if (j === b.length || (i < a.length && common[i + 1][j] >= common[i][j + 1])) {
      pieces.push({ kind: "del", text: a[i++] });
    } else {
      pieces.push({ kind: "ins", text: b[j++] });
    }
  }
  return pieces;
}

// Returns the pieces of both texts in order. Neighbouring pieces have different kinds.
export function diff(before: string, after: string): Piece[] {
  const [a, b] = [wordsOf(before), wordsOf(after)];
  const shorter = Math.min(a.length, b.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && a[head] === b[head]) {
    head++;
  }
  while (head + tail < shorter && a[a.length - 1 - tail] === b[b.length - 1 - tail]) {
    tail++;
  }
  const pieces: Piece[] = [
    { kind: "same", text: a.slice(0, head).join("") },
    ...edit(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
    { kind: "same", text: a.slice(a.length - tail).join("") },
  ];
  const merged: Piece[] = [];
  for (const piece of pieces.filter(({ text }) => text)) {
    if (merged.at(-1)?.kind === piece.kind) {
      merged.at(-1)!.text += piece.text;
    } else {
      merged.push(piece);
    }
  }
  return merged;
}
