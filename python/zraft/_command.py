# SPDX-License-Identifier: Apache-2.0
#
# The command that a state machine is applying.
import contextvars
from typing import NamedTuple

from . import _native

# As the library gives it: index, term, time in nanoseconds, program version.
Fields = tuple[int, int, int, int]
simulated: contextvars.ContextVar[Fields | None] = contextvars.ContextVar("simulated", default=None)  # by testing.py


class Command(NamedTuple):
    """Where a command stands in the log. It is the same at all members."""

    index: int  # type: ignore[assignment]  # rises with each command, possibly with gaps
    term: int
    time: float  # seconds; it never goes back, and is no date
    program_version: int


def running_command() -> Fields | None:
    return _native.running_command() or simulated.get()


def current_command() -> Command:
    """Inside a command: describes it. Its `time` is the only clock that a state machine may use."""
    if (running := running_command()) is None:
        raise RuntimeError("current_command() works only inside apply(), or a method that is marked as a command")
    index, term, time_ns, program_version = running
    return Command(index, term, time_ns / 1e9, program_version)
