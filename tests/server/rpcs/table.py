"""Reads and writes the table of requests and answers. README.md describes the format."""

import fnmatch
import pathlib
import re
from dataclasses import dataclass, field

HERE = pathlib.Path(__file__).resolve().parent
REQUEST = re.compile(r"(?P<method>\w+\.\w+)(?: \*(?P<answers>\d+))?(?: (?P<still>still )?as (?P<user>\w+))?(?: (?P<text>.+))?")
ANSWER = re.compile(r"  (?P<situation>\w+) +(?P<text>\S.*)")

NOT_ASKED = "-"  # instead of etcd's answer: etcd 3.5 lacks the method, or the request would crash it
WAITS = "4 Deadline Exceeded"


@dataclass
class Row:
    method: str
    text: str  # the messages of the request, joined by ` ; `
    answers: int  # the number of messages in the answer of a stream
    user: str
    still: bool  # the user keeps the token of an earlier row
    head: str  # the line in the file
    expected: dict = field(default_factory=dict)  # situation -> etcd's answer
    found: dict = field(default_factory=dict)  # situation -> the server's answer
    lasting: set = field(default_factory=set)  # situations in which the call must wait without an answer

    def lines(self):
        return [self.head, *(f"  {situation:<11}{answer}" for situation, answer in self.expected.items())]


def read(file):
    """Returns the rows of a file, and the comments and empty lines between them as strings."""
    parts = []
    for number, line in enumerate(file.read_text().splitlines(), 1):
        if not line or line.startswith("#"):
            parts.append(line)
        elif match := ANSWER.fullmatch(line):
            parts[-1].expected[match["situation"]] = match["text"]
        elif match := REQUEST.fullmatch(line):
            parts.append(Row(match["method"], match["text"] or "", int(match["answers"] or 1),
                             match["user"] or "", match["still"] is not None, line))
        else:
            raise ValueError(f"{file}:{number}: this is neither a request nor an answer")
    return parts


def write(file, parts):
    lines = [line for part in parts for line in ([part] if isinstance(part, str) else part.lines())]
    file.write_text("\n".join(lines) + "\n")


def files():
    """Returns the files in the order of their use. `cluster` is the last one, because it promotes the learner."""
    return sorted(HERE.glob("*.rpcs"), key=lambda file: (file.stem == "cluster", file.stem))


def columns(name):
    """Returns the lines of the file `errors` or `differences`, split at ` | `."""
    return [line.split(" | ") for line in (HERE / name).read_text().splitlines()
            if line and not line.startswith("#")]


class Differences:
    """The answers that may differ from etcd's, from the file `differences`."""

    def __init__(self):
        self.rows = columns("differences")
        self.used = set()

    def allow(self, row, situation, answer):
        for index, (where, etcd, ours, _) in enumerate(self.rows):
            if answer == ours and self._match(row, situation, where, etcd):
                self.used.add(index)
                return True
        return False

    def lasts(self, row, situation):
        """Returns whether the call must wait without an answer."""
        allowed = [ours for where, etcd, ours, _ in self.rows if self._match(row, situation, where, etcd)]
        return WAITS in (allowed or [row.expected[situation]])

    @staticmethod
    def _match(row, situation, where, etcd):
        return (fnmatch.fnmatchcase(f"{row.method} {situation}", where)
                and fnmatch.fnmatchcase(row.expected[situation], etcd))

    def unused(self):
        return [" | ".join(row) for index, row in enumerate(self.rows)
                if index not in self.used and not row[-1].startswith("only with a live etcd")]
