"""Runs programs, and waits for conditions."""

import contextlib
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT = 60  # seconds until an expected event counts as missing


def until(condition, what="the condition is true", timeout=TIMEOUT):
    """Calls `condition` until it returns a true value, and returns this value. Fails after the timeout."""
    __tracebackhide__ = True  # pytest shows the line of the caller
    end = time.monotonic() + timeout
    while not (value := condition()):
        if time.monotonic() > end:
            raise AssertionError(f"not within {timeout} s: {what}")
        time.sleep(0.05)
    return value


def run(*command, input="", env=None, timeout=TIMEOUT, **options):
    """Runs a program that may fail, and returns the CompletedProcess. `env` has additional variables."""
    return subprocess.run([str(word) for word in command], input=input, env=os.environ | (env or {}), timeout=timeout,
                          capture_output=True, text=True, check=False, **options)


def output_of(*command, **options):
    """Runs a program that must succeed, and returns its output without the surrounding whitespace."""
    __tracebackhide__ = True
    done = run(*command, **options)
    if done.returncode != 0:
        raise AssertionError(f"`{' '.join(done.args)}` ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def shared_libraries(*programs):
    """Returns the libraries that the programs need, by their relative path in a root file system without ld.so.cache."""
    found = re.findall(r"(?:(\S+) => )?(/\S+) \(0x", run("ldd", *programs).stdout)
    return {f"lib/{name}" if name else path[1:]: path for name, path in found}  # only the dynamic loader has no name


@contextlib.contextmanager
def background(*command, **options):
    """Runs a program during a `with` statement, and kills it afterwards. Yields the Popen."""
    with subprocess.Popen([str(word) for word in command], **{"text": True, **options}) as process:
        try:
            yield process
        finally:
            process.kill()


def in_parallel(function, items):
    """Calls the function for all items at the same time, and returns the results in the order of the items."""
    items = list(items)
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))
