import signal

import pytest


@pytest.fixture(autouse=True)
def _alarm():
    """Ends a test that waits for an answer which never comes."""
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail("the test hangs"))
    signal.alarm(600)
    yield
    signal.alarm(0)
