// Finds the traces of tests, and their verdicts, in the output of another program.
//
// The output of many tests can be larger than the memory of a page. So the page reads it once to list the tests, and
// again for the lines of the test that it shows.

export interface OutputFile {
  name: string;
  content: Blob; // text, or text that is compressed with gzip
}

export interface Test {
  name: string; // empty if the output does not name the test
  failure?: string; // the message of the test, if it has failed
  length: number; // the number of lines in its trace
  lines: TextLine[]; // only for the selected test
}

export interface TextLine {
  file: string;
  number: number;
  text: string;
}

// The page reads the first lines of a longer trace, because they contain the first mistake.
export const MAX_LINES = 500_000;

const TRACE_LINE = /[{,]\s*"raft"\s*:/;
const MESSAGE = /^\s+\S+\.go:\d+: |^(Fatal|panic|fatal error): |apply error: /;

class Tests {
  all: Test[] = [];
  private running = new Map<string, Test>(); // by the field `test`
  private latest?: Test;
  private announced = ""; // the name after `=== RUN`
  private message?: string; // the last message since the latest test has begun
  private unexplained?: Test; // has just failed; without -v, its message follows the verdict

  // Returns the test to which a line of a trace belongs.
  testOf(text: string): Test {
    const name = /"test"\s*:\s*"([^"]*)"/.exec(text)?.[1];
    let test = name === undefined ? this.latest : this.running.get(name);
    if (!test) {
      test = this.latest = { name: name || this.announced, length: 0, lines: [] };
      this.running.set(name ?? "", test);
      this.all.push(test);
      this.message = this.unexplained = undefined;
    }
    return test;
  }

  addOtherLine(text: string) {
    const [, word, name] = /(?:===|---) (RUN|PASS|FAIL|SKIP):?\s+([^\s/]+)/.exec(text) ?? [];
    if (word) {
      this.addVerdict(word, name, text.trim());
    } else if (MESSAGE.test(text)) {
      this.message = text.trim();
      const failed = this.unexplained ?? (/^(panic|fatal error): /.test(text) ? this.latest : undefined);
      if (failed) {
        failed.failure = this.message;
      }
    } else if (/^(ok\s.*\ds$|PASS$|FAIL(\t|$)|exit status \d)/.test(text)) {
      if (this.latest && /^(exit|FAIL\t)/.test(text)) {
        this.latest.failure ??= this.message ?? text; // log.Fatal ends the process without a verdict.
      }
      this.running.clear();
      this.latest = this.unexplained = undefined;
    }
  }

  private addVerdict(word: string, name: string, text: string) {
    const test = [...this.running.values()].findLast((each) => [name, ""].includes(each.name.split(" #")[0]));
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

// Returns all tests that have a trace. The test with the index `selected` also has its lines.
export async function readTests(files: OutputFile[], selected = -1): Promise<Test[]> {
  const tests = new Tests();
  for (const { name: file, content } of files) {
    let number = 0;
    await forEachLine(content, (text) => {
      number++;
      if (!TRACE_LINE.test(text)) {
        return tests.addOtherLine(text.replace(/\x1b\[[\d;]*m/g, "").trimEnd());
      }
      const test = tests.testOf(text);
      if (test.length++ < MAX_LINES && test === tests.all[selected]) {
        test.lines.push({ file, number, text });
      }
    });
  }
  return tests.all;
}

async function forEachLine(content: Blob, visit: (text: string) => void) {
  const [first] = new Uint8Array(await content.slice(0, 1).arrayBuffer());
  const bytes =
    first === 0x1f ? content.stream().pipeThrough(new DecompressionStream("gzip")) : content.stream();
  // Windows PowerShell redirects output as UTF-16.
  const reader = bytes.pipeThrough(new TextDecoderStream(first === 0xff ? "utf-16le" : "utf-8")).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop()!;
    lines.forEach(visit);
  }
  visit(rest);
}
