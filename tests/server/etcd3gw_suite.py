#!/usr/bin/env python3
"""Runs the functional tests of the package python3-etcd3gw.

usage: etcd3gw_suite.py PORT

The tests always connect to port 2379, and use OpenStack's test classes. This script replaces the port, and these classes
by those of unittest. The tests of watches wait most of the time, so they run concurrently. Prints each test that fails.
"""

import io
import multiprocessing
import sys
import types
import unittest

import urllib3
from etcd3gw.client import Etcd3Client


def stand_in(name, **content):
    module = types.ModuleType(name)
    module.__dict__.update(content)
    sys.modules[name] = module
    return module


def load(port):
    base = stand_in("oslotest.base", BaseTestCase=unittest.TestCase)
    stand_in("oslotest", base=base)
    stand_in("testtools", testcase=stand_in("testtools.testcase", unittest=unittest))
    request = urllib3.PoolManager.request
    urllib3.PoolManager.request = lambda self, method, url, **more: request(
        self, method, url.replace(":2379", f":{port}"), **more)
    initialize = Etcd3Client.__init__
    Etcd3Client.__init__ = lambda self, **_: initialize(
        self, host="127.0.0.1", port=port, api_path="/v3/")
    return unittest.defaultTestLoader.loadTestsFromName("etcd3gw.tests.test_etcd3gw")


def tests_in(suite):
    for each in suite:
        if isinstance(each, unittest.TestSuite):
            yield from tests_in(each)
        else:
            yield each


def run(tests):
    """Returns (name, error) for each test. The error is empty if the test passes."""
    found = []
    for test in tests:
        result = unittest.TextTestRunner(stream=io.StringIO()).run(unittest.TestSuite([test]))
        wrong = [text for _, text in result.failures + result.errors]
        found.append((test.id(), "\n".join(wrong + ["skipped: " + why for _, why in result.skipped])))
    return found


def main():
    tests = list(tests_in(load(int(sys.argv[1]))))
    groups = [[test] for test in tests if "watch" in test.id()]
    groups.append([test for test in tests if "watch" not in test.id()])
    with multiprocessing.Pool(len(groups)) as pool:  # processes, because the tests change global state
        found = [each for group in pool.map(run, groups, chunksize=1) for each in group]
    wrong = [f"{name}\n{text}" for name, text in found if text]
    print("\n".join(wrong))
    return 1 if wrong or not found else 0


if __name__ == "__main__":
    sys.exit(main())
