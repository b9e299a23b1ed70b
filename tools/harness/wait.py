# SPDX-License-Identifier: Apache-2.0
#
# The only place that waits for real processes. It polls with a deadline. No test sleeps.
import time
from collections.abc import Callable

PATIENCE = 30  # seconds; the limit for each wait
PAUSE = 0.02


class TookTooLong(AssertionError):
    pass


def until[Found](what: str, happened: Callable[[], Found | None], patience: float = PATIENCE) -> Found:
    """Calls `happened` until it returns a true value, and returns that. `what` is for the error message."""
    end = time.monotonic() + patience
    while True:
        try:
            found = happened()
        except FileNotFoundError:  # a node has removed a directory while the condition listed it
            found = None
        if found:
            return found
        if time.monotonic() > end:
            raise TookTooLong(f"{what}: did not happen within {patience} s")
        time.sleep(PAUSE)
