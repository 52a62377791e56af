"""Converts answers to text. Values that differ in each run, such as ports and ids, are replaced."""

import re

from google.protobuf import text_format

CHANCE = ("token", "dbSize", "dbSizeInUse", "dbSizeQuota", "raftIndex", "raftAppliedIndex", "raftTerm", "hash", "blob",
          "remaining_bytes", "authRevision")
REVISIONS = ("create_revision", "mod_revision", "compact_revision", "hash_revision", "rev")
UNORDERED = ("members", "leases", "alarms")


def header_of(message, before):
    """Returns the growth of the revision since the last answer, such as `+1`, and the missing fields of the header."""
    if not message.HasField("header"):
        return "no header"
    header = message.header
    missing = [name for name in ("cluster_id", "member_id", "raft_term") if not getattr(header, name)]
    revision = f"+{header.revision - before}" if header.revision else "no revision"
    return " ".join([revision, *("no " + name for name in missing)])


def render(message, now, names):
    """Converts a message to text. Replaces each text in `names`, and writes revisions relative to `now`."""
    body = type(message)()
    body.CopyFrom(message)
    if "header" in body.DESCRIPTOR.fields_by_name:
        body.ClearField("header")
    for name in set(UNORDERED) & set(body.DESCRIPTOR.fields_by_name):
        getattr(body, name).sort(key=lambda each: named(str(each), names))
    text = text_format.MessageToString(body, as_one_line=True)
    text = re.sub(r"header \{[^}]*\} ?", "", text)
    text = re.sub(rf'\b({"|".join(CHANCE)}): ("(?:[^"\\]|\\.)*"|\S+)', r"\1: *", text)
    text = re.sub(r'\bversion: "[^"]+"', 'version: "*"', text)
    text = re.sub(rf'\b({"|".join(REVISIONS)}): (\d+)',
                  lambda found: f"{found[1]}: {_relative(int(found[2]) - now)}", text)
    text = re.sub(r"\bTTL: 29\d\b", "TTL: 299", text)  # the remaining TTL of a new lease with 300 seconds
    return named(text, names)


def _relative(revision):
    """Returns a revision relative to the newest one. Other requests may have changed the store since, so an older one is only
    called `earlier`."""
    return f"r{revision or ''}" if revision > -3 else "earlier"


def named(text, names):
    for told, name in names:
        text = text.replace(told, name)
    return text
