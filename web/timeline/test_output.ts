// Finds the traces of tests, and their verdicts, in the output of another program.
//
// The output of many tests can be larger than the memory of a page. So the page reads it once to list the tests, and
// again for the lines of the tests that it checks.
import { entryOf } from "../run/run";

export interface OutputFile {
  name: string;
  content: Blob; // text, or text that is compressed with gzip
}

export interface Test {
  name: string; // empty if the output does not name the test
  failure?: string; // the message of the test, if it has failed
  halt?: Halt;
  repeat?: string; // the command that repeats the run; the user has then not written the tracer
  isBusy?: boolean; // the run has imitated a busy machine
  goroutines?: Goroutines[];
  length: number; // the number of lines in its trace
  spans: Span[];
}

// A panic or a deadlock that has ended a test. A place is a text such as "applier, raft.go:88".
export interface Halt {
  kind: "panic" | "deadlock";
  server?: number;
  where?: string; // the place of the panic, or of the Lock that has no Unlock
  stack: string[]; // places, the innermost first
  blocked?: string; // Go's word for the state of the mutex's holder
  waiting?: string[]; // the places that wait for the mutex
}

// The goroutines that had long been blocked at one place when the test failed.
export interface Goroutines {
  where: string;
  state: string; // Go's word for it, such as "chan send"
  servers?: string[];
  seconds: number;
}

// A part of a file in which all lines of a trace belong to the same test.
interface Span {
  test: Test;
  file: OutputFile;
  first: number;
  last: number;
}

export interface TextLine {
  file: string;
  number: number;
  text: string;
}

// The page reads the first lines of a longer trace, because they contain the first mistake.
export const MAX_LINES = 500_000;

const TRACE_LINE = /[{,]\s*"raft"\s*:/;
const PANIC = /^(panic|fatal error): /;
const LIBRARY_FUNCTION = /^(runtime|internal|sync|testing|reflect|log|panic|created by)\b|\(\*Tracer\)/;
const MESSAGE = /^\s+\S+\.go:\d+: |^(Fatal|panic|fatal error): |apply error: /;

class Tests {
  all: Test[] = [];
  private running = new Map<string, Test>(); // by the field `test`
  private latest?: Test;
  private span?: Span;
  private announced = ""; // the name after `=== RUN`
  private hasPassed = false; // the course's tester has ended the latest test, so the next start belongs to another
  private message?: string; // the last message since the latest test has begun
  private unexplained?: Test; // has just failed; without -v, its message follows the verdict
  private panic?: Halt; // until the end of its stack
  private previous = ""; // the previous line that is not part of a trace

  addTraceLine(text: string, file: OutputFile, number: number) {
    const kind = /"raft"\s*:\s*"(run|start|end)"/.exec(text)?.[1];
    if (kind === "run") {
      this.running.clear();
    } else if (kind === "start" && this.hasPassed) {
      this.running.delete("");
      this.hasPassed = false;
      this.latest = undefined;
    }
    const test = this.testOf(text);
    if (this.span?.test !== test || this.span.file !== file) {
      this.span = { test, file, first: number, last: number };
      test.spans.push(this.span);
    }
    this.span.last = number;
    test.length++;
    if (kind === "run" || kind === "end") {
      addOutcome(test, text);
    }
  }

  private testOf(text: string): Test {
    const name = /"test"\s*:\s*"([^"]*)"/.exec(text)?.[1];
    let test = name === undefined ? this.latest : this.running.get(name);
    if (!test) {
      test = this.latest = { name: name || this.announced, length: 0, spans: [] };
      this.running.set(name ?? "", test);
      this.all.push(test);
      this.message = this.unexplained = undefined;
    }
    return test;
  }

  addOtherLine(text: string) {
    const [, word, name] = /(?:===|---) (RUN|PASS|FAIL|SKIP):?\s+([^\s/]+)/.exec(text) ?? [];
    this.addToStack(text);
    if (word) {
      this.addVerdict(word, name, text.trim());
    } else if (MESSAGE.test(text)) {
      this.addMessage(text);
    } else if (/\.\.\. Passed --/.test(text)) {
      this.hasPassed = true;
    } else if (/^(ok\s.*\ds$|PASS$|FAIL(\t|$)|exit status \d)/.test(text)) {
      if (this.latest && /^(exit|FAIL\t)/.test(text)) {
        this.latest.failure ??= this.message ?? text; // log.Fatal ends the process without a verdict.
      }
      this.running.clear();
      this.latest = this.unexplained = this.panic = undefined;
    }
  }

  private addMessage(text: string) {
    this.message = text.trim();
    const failed = this.unexplained ?? (PANIC.test(text) ? this.latest : undefined);
    if (failed && !failed.halt) {
      failed.failure = this.message;
      if (PANIC.test(text) && !/test timed out|all goroutines are asleep/.test(text)) {
        this.panic = failed.halt = { kind: "panic", stack: [] };
      }
    }
  }

  // Go prints two lines for each frame, with its function and its file, and an empty line after each goroutine.
  private addToStack(text: string) {
    const [, place] = /^\t(?:.*\/)?(\S+\.go:\d+)/.exec(text) ?? [];
    if (this.panic && place && !LIBRARY_FUNCTION.test(this.previous)) {
      const name = /(\w+)(\.(func|gowrap)?\d+)*\([^()]*\)$/.exec(this.previous)?.[1];
      this.panic.stack.push(`${name ?? "?"}, ${place}`);
      this.panic.where = this.panic.stack[0];
    } else if (text === "" && this.previous.includes(".go:")) {
      this.panic = undefined;
    }
    this.previous = text;
  }

  private addVerdict(word: string, name: string, text: string) {
    const test = [...this.running.values()].findLast((each) => [name, ""].includes(each.name.split(" ")[0]));
    this.unexplained = word === "FAIL" ? test : undefined;
    if (test && word === "FAIL") {
      test.name ||= name;
      test.failure ??= this.message ?? text;
    }
    this.announced = word === "RUN" ? name : "";
    this.running.delete("");
    this.latest = undefined;
  }
}

// Copies the fields of a `run` or `end` line. foreign_lines.ts reports a line that is invalid.
function addOutcome(test: Test, text: string) {
  try {
    const { seed, repeat, busy, goroutines, kind, failure, server, where, stack, blocked, waiting } =
      JSON.parse(text.slice(text.indexOf("{")));
    test.name += seed === undefined ? "" : ` seed ${seed}`;
    test.repeat ??= repeat?.toString();
    test.isBusy ??= busy;
    test.goroutines ??= goroutines;
    test.failure ??= failure?.toString();
    if (kind === "panic" || kind === "deadlock") {
      test.halt = { kind, server, where, stack: stack?.split("\n").filter(Boolean) ?? [], blocked, waiting };
    }
  } catch {
    return;
  }
}

// Returns all tests that have a trace.
export async function readTests(files: OutputFile[]): Promise<Test[]> {
  const tests = new Tests();
  for (const file of files) {
    let number = 0;
    for await (const texts of linesOf(file.content)) {
      for (const text of texts) {
        number++;
        if (TRACE_LINE.test(text)) {
          tests.addTraceLine(text, file, number);
        } else {
          tests.addOtherLine(text.replace(/\x1b\[[\d;]*m/g, "").trimEnd());
        }
      }
    }
  }
  return tests.all;
}

// Yields the lines of each of these tests as soon as they are complete. Reads each of their files once.
export async function* readTraces(files: OutputFile[], tests: Test[]): AsyncGenerator<[Test, TextLine[]]> {
  const traces = new Map<Test, TextLine[]>();
  for (const file of files) {
    const spans = tests
      .flatMap(({ spans }) => spans.filter((span) => span.file === file))
      .sort((a, b) => b.first - a.first);
    let number = 0;
    for await (const texts of spans.length > 0 ? linesOf(file.content) : []) {
      for (const text of texts) {
        const span = spans.at(-1);
        if (++number < (span?.first ?? Infinity) || !TRACE_LINE.test(text)) {
          continue;
        }
        const { test, last } = span!;
        const lines = entryOf(traces, test, () => []);
        if (lines.length < MAX_LINES) {
          lines.push({ file: file.name, number, text });
        }
        if (number === last && spans.pop() === test.spans.at(-1)) {
          traces.delete(test);
          yield [test, lines];
        }
      }
    }
  }
}

// Yields the lines in batches, because waiting for each line would be slow.
async function* linesOf(content: Blob): AsyncGenerator<string[]> {
  const [first] = new Uint8Array(await content.slice(0, 1).arrayBuffer());
  const bytes =
    first === 0x1f ? content.stream().pipeThrough(new DecompressionStream("gzip")) : content.stream();
  // Windows PowerShell redirects output as UTF-16.
  const reader = bytes.pipeThrough(new TextDecoderStream(first === 0xff ? "utf-16le" : "utf-8")).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop()!;
    yield lines;
  }
  yield [rest];
}
