"""Converts the comments of a header to Doxygen's format. docs/Doxyfile names this filter.

    // About what follows.           ->  /** About what follows. */
    kBusy,  // too much is waiting   ->  kBusy,  ///< too much is waiting

A comment that an empty line follows is about nothing in particular, and neither is a line `// ---- A section`. The
comment that a header begins with is about the file, and about the class that it names first. What is indented is shown
as it is. A declaration without a comment has that of the one right above it, or of the function with its name.
"""

import re
import sys
from pathlib import Path

COMMENT = re.compile(r"( *)//( ?.*)")
SECTION = re.compile(r" (----|====)")
BESIDE = re.compile(r"( *[^ /#}].*[^ ]) +// (?!NOLINT)(.*)")
FUNCTION = re.compile(r" *(?:[\w\[\]:<>*&, ]+[ *&])(\w+)\((?!\*)")
TEMPLATE = re.compile(r" *(?:template|requires) ")
TYPE = re.compile(r" *(?:typedef )?(?:class|struct|enum class|enum) (?:\[\[nodiscard\]\] )?(?:QUORATE_API )?(\w+)[^;]*$")
# A specialization of a template of another library, such as std::hash. Doxygen fails, because it does not know the template.
FOREIGN = re.compile(r"^(?://.*\n)*template .*\nstruct (?:std|fmt)::.*\n(?: .*\n)*};\n", re.M)


def about(text, indent):
    """A comment of Doxygen's. What is indented more than the rest is to be left alone."""
    if not text:
        return []
    lines, shown = [f"{indent}/**"], False
    for at, line in enumerate(text):
        indented = line.startswith("  ")
        if shown and line.strip() and not indented:
            lines.append(" @endverbatim")
            shown = False
        elif indented and not shown and (at == 0 or not text[at - 1].strip() or text[at - 1].endswith(":")):
            lines.append(" @verbatim")
            shown = True
        lines.append(SECTION.sub(" @par", line).replace(".md#", r".md\#"))  # `#` would begin a link to a name
    return [*lines, *[" @endverbatim"] * shown, " */"]


def block(lines, at):
    """The texts of the comment that begins at this line, and the line after it."""
    texts = []
    while at < len(lines) and (comment := COMMENT.fullmatch(lines[at])):
        texts.append(comment[2])
        at += 1
    return texts, at


def converted(lines):
    header, at = block(lines, 0)
    result = about([" @file", *header], "")
    functions = {}  # what was said of those of this class
    shared = None  # what was said of the declarations that follow each other here
    while at < len(lines):
        texts, after = block(lines, at)
        sections = [number for number, text in enumerate(texts) if SECTION.match(text)]
        said = texts[sections[-1] + 1:] if sections else texts
        if after == len(lines) or not lines[after]:
            said = []
        result += lines[at:after - len(said)]
        at = after
        if at == len(lines):
            break
        line = lines[at]
        indent = line[:len(line) - len(line.lstrip())]
        function = FUNCTION.match(line)
        if texts or not line or BESIDE.fullmatch(line):
            shared = None
        if kind := TYPE.match(line):
            functions = {}
            if not said and header[0].startswith(f" {kind[1]}: "):
                said = header
        elif said:
            shared = (indent, said)
        elif shared and shared[0] == indent and lines[at - 1].endswith((";", "}")):
            said = shared[1]
        elif function and not TEMPLATE.match(lines[at - 1]):
            said = functions.get(function[1], [])
        if function and said:
            functions[function[1]] = said
        result += [*about(said, indent), BESIDE.sub(r"\1  ///< \2", line)]
        at += 1
    return result


if __name__ == "__main__":
    print("\n".join(converted(FOREIGN.sub("", Path(sys.argv[1]).read_text()).splitlines())))
