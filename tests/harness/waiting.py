# SPDX-License-Identifier: Apache-2.0
"""The one way in which tests poll. The pause leaves the processor to the broker."""
import os
import time

# The deadline only bounds a failure, and sanitizer builds on busy machines are slow.
TIMEOUT_S = float(os.environ.get("ESKER_TEST_TIMEOUT", "60"))
PAUSE_S = 0.01
PAUSE_S_MAX = 0.05


def attempts(what="a condition", timeout_s=TIMEOUT_S, pause_s_max=PAUSE_S_MAX):
    """Yields until the caller leaves its loop, and fails at the deadline. The pause between two
    attempts grows with the time waited. `what` names the condition, and may be a function."""
    began = time.monotonic()
    while True:
        yield
        waited_s = time.monotonic() - began
        assert waited_s < timeout_s, (
            f"waited {timeout_s:g} s for: {what() if callable(what) else what}")
        time.sleep(min(PAUSE_S + waited_s / 20, pause_s_max))


def until(condition, what="a condition", timeout_s=TIMEOUT_S):
    """Returns the first true result of condition()."""
    return next(result for _ in attempts(what, timeout_s) if (result := condition()))
