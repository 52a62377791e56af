"""usage: tests/run_python.py FOLDER

Runs tests/FOLDER/*_test.py with the release build, or with the build in QUORATE_BUILD. Prints a last line
`N passed, M failed`.
"""

import sys
import unittest
from pathlib import Path


def main(folder):
    here = Path(__file__).resolve().parent / folder
    sys.path.insert(0, str(here))
    suite = unittest.defaultTestLoader.discover(str(here), pattern="*_test.py")
    result = unittest.TextTestRunner(stream=sys.stdout, verbosity=2).run(suite)
    failed = len(result.failures) + len(result.errors) + len(result.unexpectedSuccesses)
    print(f"{result.testsRun - failed - len(result.skipped)} passed, {failed} failed")
    return 1 if failed or result.testsRun == 0 else 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__.strip())
    sys.exit(main(sys.argv[1]))
