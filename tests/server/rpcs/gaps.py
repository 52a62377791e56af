"""Finds situations and errors that the table does not test."""

import fnmatch
import re

from harness import ROOT

from .stage import SITUATIONS
from .table import WAITS, columns

KNOWN = re.compile(r'\{\s*Code::k\w+,\s+"((?:[^"\\]|\\.|"\s+")+)"\}')  # a long text consists of several literals
ANSWERED = re.compile(r'^\d+ (.+)|cancel_reason: "(?:rpc error: code = \w+ desc = )?([^"]+)"')


def of_methods(rows, methods):
    """Yields the methods that have no request in a situation, or no successful request."""
    for name in methods:
        asked = [row for row in rows if row.method == name]
        for situation in SITUATIONS:
            if not any(situation in row.expected for row in asked):
                yield f"{name}: the table has no request in the situation `{situation}`"
        if not any(not re.match(r"\d+ |-", answer) for row in asked for answer in row.found.values()):
            yield f"{name}: the table has no successful request"


def of_errors(rows, methods):
    """Yields the errors of a method that no request causes, unless `errors` names another test for them."""
    answered = {(row.method, error) for row in rows for answer in row.found.values() for error in _errors_in(answer)}
    lines = columns("errors")
    listed = set()
    for error, words, *elsewhere in lines:
        for method in _named(words, methods):
            listed.add((method, error))
            if (method, error) not in answered and not elsewhere:
                yield f"{method}: no request in the table causes the error '{error}'"
            if (method, error) in answered and elsewhere:
                yield f"{method}: a request causes the error '{error}', so delete the other test in `errors`"
    for method, error in sorted(answered - listed):
        yield f"{method}: a request causes the error '{error}', but `errors` does not list it"
    for error in sorted(_known_errors() ^ {line[0] for line in lines}):
        yield f"'{error}' must be both in `errors` and in server/api/client_errors.h or client_errors.cc"


def _known_errors():
    source = "".join((ROOT / "server/api" / name).read_text() for name in ("client_errors.h", "client_errors.cc"))
    return {re.sub(r'"\s+"', "", text).replace('\\"', '"') for text in KNOWN.findall(source)}


def _errors_in(answer):
    return [error or reason for error, reason in ANSWERED.findall(answer) if answer != WAITS]


def _named(words, methods):
    named = set()
    for word in words.split():
        those = fnmatch.filter(methods, word.lstrip("-"))
        if not those:
            raise ValueError(f"`errors` has '{word}', but there is no such method")
        named = named.difference(those) if word.startswith("-") else named.union(those)
    return sorted(named)
