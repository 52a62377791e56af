#!/usr/bin/env python3
"""usage: lab/playground/wasm/build.py FOLDER

Compiles the playground to FOLDER/playground.wasm, unless this file was built from the same sources. A hash of the sources
is stored in playground.wasm.sources.

The module contains the planted bugs that the stories in web/playground name. In a copy of the core, each function that
a bug changes gets two bodies, and the page selects one of them at run time. The section `code` of the module
contains the source code that the page shows, so the committed page does not depend on the core.
"""

import hashlib
import json
import os
import re
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

from excerpts import find_excerpts

ROOT = Path(__file__).resolve().parents[3]
TREE = Path("build/wasm")
# Clang has deprecated this name of the target, but Debian 12's wasi-libc has no other.
COMPILER = ["clang++-22", "--target=wasm32-wasi", "-Wno-deprecated", "-Os"]
COMPILE = ["-std=c++23", "-fno-rtti", "-w", "-I.", "-Isrc", "-Iinclude", "-include", "lab/playground/wasm/planted_bug.h"]
LINK = ["-mexec-model=reactor", "-Wl,--strip-all,--stack-first,-z,stack-size=262144"]
# Each unit is compiled as one file.
UNITS = {
    "core": ["src/base/assert.cc", "src/base/bytes.cc", "src/base/text.cc", "src/raft/*.cc"],
    "explorer": [f"lab/explorer/{name}.cc" for name in ("checker", "core_cluster", "node", "step")],
    "playground": ["lab/playground/*.cc", "lab/playground/wasm/exports.cc"],
}


def files_of(unit):
    paths = (path for pattern in UNITS[unit] for path in sorted(Path().glob(pattern)))
    return [str(path) for path in paths if not path.name.endswith(("_test.cc", "main.cc", "fail_stop.cc"))]


def read_sources():
    """Returns {path: text} of all source files, and of the headers that they include."""
    sources = {}
    pending = [path for unit in UNITS for path in files_of(unit)]
    while pending:
        path = pending.pop()
        if path not in sources:
            sources[path] = Path(path).read_text()
            pending += [str(Path(folder, header)) for header in re.findall(r'#include "(.+)"', sources[path])
                        for folder in (".", "src", "include") if Path(folder, header).exists()]
    return sources


def functions_of(text):
    """Returns the bodies of the functions in a formatted file, as matches. They end with a brace in the first column."""
    return list(re.finditer(r"^(?!namespace|struct|class|enum)[\w\[][^;{}]*\)[^;{}\n]* \{\n(?P<body>.*?)^\}$", text, re.M | re.S))


def add_bugs(sources):
    """Adds the planted bugs to the sources, and returns their diffs. Lines keep their numbers, which failed assertions show."""
    mutants = runpy.run_path("scripts/dev/mutants")
    bugs = mutants["load"](["core"])
    names = {name for page in Path("web/playground").glob("*.ts")
             for name in re.findall(r'\bbug: "([a-z0-9-]+)"', page.read_text())}
    branches = {}  # for each file and the position of a function's body: the code to insert there
    for name in sorted(names):
        if name not in bugs:
            sys.exit(f"web/playground: there is no planted bug {name}; name one of tests/planted_bugs/core.toml")
        for path, planted in mutants["plant"](bugs[name], sources).items():
            changed = [(old, new) for old, new in zip(functions_of(sources[path]), functions_of(planted)) if old[0] != new[0]]
            if not changed:
                sys.exit(f"web/playground: the planted bug {name} changes no free function of {path}; choose another bug")
            for old, new in changed:
                branch = f'if (is_planted("{name}")) {{\n{new["body"]}}} else '
                branches.setdefault(path, {}).setdefault(old.span("body"), []).append(branch)
    for path, functions in branches.items():
        text = sources[path]
        for (begin, end), inserted in sorted(functions.items(), reverse=True):
            line = text.count("\n", 0, begin) + 1
            numbered = "".join(f"\n#line {line - 1}\n{branch}" for branch in inserted)
            text = f"{text[:begin]}{numbered}{{\n#line {line}\n{text[begin:end]}}}{text[end:]}"
        sources[path] = text
    return {name: bugs[name]["diff"].rstrip("\n") for name in sorted(names)}


def compile_to(module, sources):
    if not shutil.which(COMPILER[0]):
        sys.exit(f"playground: {COMPILER[0]} is not installed; run scripts/setup wasm")
    shutil.rmtree(TREE, ignore_errors=True)
    units = {f"{unit}.cc": "".join(f'#include "{path}"\n' for path in files_of(unit)) for unit in UNITS}
    for path, text in (sources | units).items():
        (TREE / path).parent.mkdir(parents=True, exist_ok=True)
        (TREE / path).write_text(text)
    cache = ["ccache"] if shutil.which("ccache") else []
    compilers = [subprocess.Popen([*cache, *COMPILER, *COMPILE, "-c", unit], cwd=TREE) for unit in units]
    link = [*COMPILER, *LINK, *(f"{unit}.o" for unit in UNITS), "code.s", "-o", "playground.wasm"]
    if any([each.wait() for each in compilers]) or subprocess.run(link, cwd=TREE).returncode != 0:
        sys.exit("playground: cannot compile the playground; if headers or libraries are missing, run scripts/setup wasm")
    shutil.copyfile(TREE / "playground.wasm", module)


def main():
    module = Path(sys.argv[-1], "playground.wasm").resolve()
    os.chdir(ROOT)
    sources = read_sources()
    sources["code.json"] = json.dumps({"excerpts": find_excerpts(), "diffs": add_bugs(sources)})
    sources["code.s"] = '.section .custom_section.code,"",@\n.incbin "code.json"\n'
    digest = hashlib.sha256(repr((COMPILER, COMPILE, LINK, sorted(sources.items()))).encode()).hexdigest() + "\n"
    stamp = module.with_suffix(".wasm.sources")
    if module.exists() and stamp.exists() and stamp.read_text() == digest:
        return
    print("playground: compiling the core to WebAssembly, which takes about a minute", file=sys.stderr)
    compile_to(module, sources)
    stamp.write_text(digest)


if __name__ == "__main__":
    main()
