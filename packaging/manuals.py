#!/usr/bin/python3
"""usage: packaging/manuals.py PROGRAM FOLDER

Writes the man pages of PROGRAM, and its completion for bash and zsh, into FOLDER, such as /usr/local/share.
All text comes from `--help` of the program and of its subcommands.
"""

import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from string import Template

# A row of a table has a term and a description. The description can begin or continue on the next line.
ROW = re.compile(r"^ {2,6}(\S.*?)(?: {2,}|\n {10,})(\S.*(?:\n {10,}\S.*)*)$", re.M)
# The table of subcommands follows this heading. In `quorate ctl`, it follows the usage.
SUBCOMMANDS = re.compile(r"(?:^Subcommands:\n|<command> \.\.\.\n\n)((?: .*\n)+)", re.M)

# Both shells use this function. It sets `commands` and `flags` for the words before the cursor.
CHOICES = Template("""\
${function}_choices() {
  local word typed=
  for word in $program "$$@"; do
    case $$typed$$word in
$cases
      *) continue ;;
    esac
    typed="$$typed$$word "
  done
}
""")
BASH = Template("""\
$choices
$function() {
  local commands flags
  ${function}_choices "$${COMP_WORDS[@]:1:COMP_CWORD-1}"
  [[ $$2 != -* ]] || commands=$$flags
  mapfile -t COMPREPLY < <(compgen -W "$$commands" -- "$$2")
}
complete -o default -F $function $program
""")
ZSH = Template("""\
#compdef $program
$choices
local -h commands flags
${function}_choices "$${(@)words[2,CURRENT-1]}"
[[ $$PREFIX != -* ]] || commands=$$flags
compadd -- $${=commands} || { compset -P '-*='; _files }
""")


@dataclass
class Command:
    name: str  # such as `quorate ctl member add`
    summary: str  # empty for a mere group of commands, such as `quorate ctl member`
    help: str
    flags: list
    children: list

    def walk(self):
        """Yields this command and all commands below it."""
        yield self
        for child in self.children:
            yield from child.walk()


def flags_in(text):
    return [flag for term, _ in ROW.findall(text) if term.startswith("-") for flag in re.findall(r"--[\w-]+", term)]


def read_command(program, words=(), summary="", inherited_flags=()):
    """Reads the help of a command, and that of all commands below it."""
    text = subprocess.check_output([program, *words, "--help"], text=True, stdin=subprocess.DEVNULL)
    common_flags = flags_in(text.partition("Flags of all commands:")[2])
    summaries = {}
    for term, description in ROW.findall("".join(SUBCOMMANDS.findall(text))):
        names = re.match(r"[a-z0-9 -]+", term)[0].split()
        if common_flags:
            names = names[len(words) - 1:]  # the rows of `quorate ctl member` begin with `member`
        summaries[names[0]] = description if len(names) == 1 else ""
    children = [read_command(program, (*words, name), description, common_flags) for name, description in summaries.items()]
    return Command(" ".join((program.name, *words)), summary if words else text.splitlines()[0], text,
                   sorted({*flags_in(text), *inherited_flags}), children)


def escape(text):
    """Returns the text as one line of roff. Long words can be broken after a comma."""
    text = " ".join(text.split()).replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq")
    return r"\&" + re.sub(r",(?=\S)", r",\\:", re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text))


def roff(text):
    """Converts a help text to lines of roff."""
    lines = []
    for line in ROW.sub(lambda row: f"  {row[1]}  {' '.join(row[2].split())}", text).strip().splitlines():
        if row := ROW.match(line):
            lines += [".TP", ".B " + escape(row[1]), escape(row[2])]
        elif line.startswith("Usage: "):
            lines += [".PP", ".B " + escape(line)]
        elif line.startswith(" "):
            lines += [".RS", escape(line), ".RE"]
        else:
            lines.append(escape(line) if line else ".PP")
    return lines


def page_name(command):
    return command.name.replace(" ", "-")


def man_page(command, subcommands, related):
    date = time.strftime("%F", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    lines = [f".TH {page_name(command).upper()} 1 {date} Quorate", ".nh", ".ad l",
             ".SH NAME", rf"{page_name(command)} \- {escape(command.summary)}", ".SH DESCRIPTION", *roff(command.help)]
    for subcommand in subcommands:
        lines += [".SH " + escape(subcommand.name.upper()), *roff(subcommand.help)]
    lines += [".SH SEE ALSO", ",\n".join(f".BR {escape(page_name(other))} (1)" for other in related)]
    return "\n".join(lines) + "\n"


def completion(template, root):
    cases = []
    for command in root.walk():
        children = " ".join(child.name.split()[-1] for child in command.children)
        cases.append(f"      '{command.name}') commands='{children}' flags='{' '.join(command.flags)}' ;;")
    names = {"program": root.name, "function": "_" + root.name.replace("-", "_")}
    return template.substitute(names, choices=CHOICES.substitute(names, cases="\n".join(cases)))


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    root = read_command(Path(sys.argv[1]).absolute())
    files = {f"bash-completion/completions/{root.name}": completion(BASH, root),
             f"zsh/vendor-completions/_{root.name}": completion(ZSH, root),
             f"man/man1/{root.name}.1": man_page(root, [], root.children)}
    for command in root.children:
        subcommands = [each for each in command.walk() if each is not command and each.summary]
        files[f"man/man1/{page_name(command)}.1"] = man_page(command, subcommands, [root])
    for name, text in files.items():
        path = Path(sys.argv[2], name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


if __name__ == "__main__":
    main()
