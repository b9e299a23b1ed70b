# SPDX-License-Identifier: Apache-2.0
"""Tests that a class can be replicated, without nodes, ports and disks. See `check`."""
import contextvars
import dataclasses
import enum
import importlib
import importlib.util
import inspect
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from ._calls import as_bytes
from ._codec import fields_of
from ._command import simulated
from ._machine import pieces_of, result_of, state_machine_of
from ._objects import Call, ObjectMachine, Proxy

__all__ = ["check"]

HASH_SEEDS = range(1, 11)  # a set of two texts has the same order under all of them in one case of 500
FULL_REPLAYS = 2  # under the other seeds, the steps run only once
STEPS_AFTER_RESTORE = 100  # at most, so that the work does not grow with the square of all steps
IN_REPLAY = "ZRAFT_TESTING_REPLAYS"  # a variable of the environment
SHOWN_MAX = 300  # characters of a result


class Step(NamedTuple):
    is_command: bool
    request: bytes


class Run:
    """One instance of the class."""

    def __init__(self, kind: Callable[[], object], seconds: float, program_version: int) -> None:
        self.context, self.seconds, self.program_version = contextvars.Context(), seconds, program_version
        self.machine = state_machine_of(self.context.run(kind))

    def take(self, number: int, step: Step) -> bytes:
        fields = (number + 1, 1, round((number + 1) * self.seconds * 1e9), self.program_version)
        self.context.run(simulated.set, fields if step.is_command else None)
        try:
            result = self.context.run(self.machine.apply if step.is_command else self.machine.query, step.request)
        finally:
            self.context.run(simulated.set, None)
        return result_of("apply" if step.is_command else "query", result)

    def begin_snapshot(self) -> Iterator[bytes]:
        return pieces_of(self.context.run(self.machine.snapshot))

    def observe(self, number: int, step: Step) -> tuple[str, str]:
        """The result of a step, and the state after it. Only an object has the same bytes for the same state."""
        if not isinstance(self.machine, ObjectMachine):
            try:
                return repr(self.take(number, step)), ""
            except Exception as error:
                if step.is_command:
                    raise
                return type(error).__name__, ""
        return text_of(self.machine.codec.decode(self.take(number, step))[1:]), self.state()

    def state(self) -> str:
        is_object = isinstance(self.machine, ObjectMachine)
        return text_of(self.machine.codec.decode(b"".join(self.begin_snapshot()))[2]) if is_object else ""

    def describe(self, number: int, step: Step) -> str:
        if not isinstance(self.machine, ObjectMachine):
            return f"step {number + 1}, the {'command' if step.is_command else 'query'} {step.request!r:.100}"
        name, arguments, keywords = self.machine.decode_call(step.request) or ("", [], {})
        words = [*map(repr, arguments), *(f"{key}={value!r}" for key, value in keywords.items())]
        return f"step {number + 1}, {name}({', '.join(words):.100})"


def text_of(value: Any) -> str:
    """Like repr(), but the same in each process."""
    if isinstance(value, (set, frozenset)):
        return "{" + ", ".join(sorted(map(text_of, value))) + "}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{text_of(key)}: {text_of(one)}" for key, one in value.items()) + "}"
    if dataclasses.is_dataclass(value) and not isinstance(value, (type, enum.Enum)):
        return type(value).__name__ + text_of(fields_of(value))
    if type(value) is int and value.bit_length() > 64:
        return hex(value)  # repr() has a limit
    if isinstance(value, Iterable) and not isinstance(value, (str, bytes)) and hasattr(value, "__getitem__"):
        return ("" if type(value) is list else type(value).__name__) + "[" + ", ".join(map(text_of, value)) + "]"
    return repr(value)


class Recorder:
    """Stands for the group while the scenario runs."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.steps: list[Step] = []

    def propose(self, command: bytes, **_: object) -> bytes:
        return self.take(Step(True, as_bytes(command)))

    def query(self, query: bytes = b"", **_: object) -> bytes:
        return self.take(Step(False, as_bytes(query)))

    def send(self, call: Call) -> Any:
        return call.result_of(self.take(Step(call.is_command, call.request)))

    def take(self, step: Step) -> bytes:
        self.steps.append(step)
        return self.run.take(len(self.steps) - 1, step)


def check(kind: type, scenario: Callable[[Any], object] | Iterable[bytes], *, seconds: float = 1.0,
          program_version: int = 0) -> None:
    """Raises AssertionError if members of this class would differ. It names the first step at which they do.

    It runs the scenario once, and notes its commands and queries. It replays them in processes with different hash
    seeds and time zones, without the queries, and from a snapshot after each step. It compares the results, and the
    state of an object with marked methods. So let the scenario of a `StateMachine` query its whole state.

        def test_queue():
            def scenario(queue):
                queue.put("a")
                assert queue.take() == "a"
            zraft.testing.check(Queue, scenario)

    kind             a class at the top of a module
    scenario         a function that gets a proxy; for a `StateMachine`, something with `propose` and `query`. Or the
                     commands of a `StateMachine`: then the query b"" follows each
    seconds          by which `current_command().time` rises with each step
    program_version  that the group has reached
    """
    __tracebackhide__ = True
    if IN_REPLAY in os.environ:
        raise RuntimeError('the module calls check() when it is imported: move that into a test, or below `if __name__ '
                           '== "__main__":`')
    if not inspect.isclass(kind) or "<locals>" in kind.__qualname__:
        raise TypeError(f"other processes must import {kind!r}: give a class at the top of a module")
    recorder = Recorder(first := Run(kind, seconds, program_version))
    if not callable(scenario):
        recorder.steps = [step for one in scenario for step in (Step(True, as_bytes(one)), Step(False, b""))]
    elif inspect.iscoroutinefunction(scenario):
        raise TypeError("the scenario must be a plain function, without async")
    else:
        scenario(Proxy(kind, recorder.send) if isinstance(first.machine, ObjectMachine) else recorder)
    if not any(step.is_command for step in recorder.steps):
        raise ValueError("the scenario has no command, so nothing would be tested")
    job = {"path": sys.path, "module": kind.__module__, "file": inspect.getsourcefile(kind), "name": kind.__qualname__,
           "seconds": seconds, "program_version": program_version,
           "steps": [(step.is_command, step.request.hex()) for step in recorder.steps]}
    reports = list(replay_elsewhere(job))
    differences = [report["difference"] for report in reports if report["difference"]]
    for report in reports[1:]:
        for number, (one, other) in enumerate(zip(reports[0]["seen"], report["seen"], strict=False)):
            if one != other:
                differences.append([number, difference_of(one, other, "in another process")])
                break
    if differences:
        number, text = min(differences, key=lambda one: (one[0], "in another process" not in one[1]))
        raise AssertionError(f"{kind.__name__} differs at {first.describe(number, recorder.steps[number])}: {text}")


def replay_elsewhere(job: dict[str, Any]) -> Iterator[dict[str, Any]]:
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory, "job.json")
        program = "import json, sys; job = json.load(open(sys.argv[1])); sys.path[:] = job['path']; " \
                  "import zraft.testing; json.dump(zraft.testing.replay(job), open(sys.argv[1], 'w'))"
        for seed in HASH_SEEDS:
            file.write_text(json.dumps(job | {"is_full": seed in HASH_SEEDS[:FULL_REPLAYS]}))
            environment = os.environ | {"PYTHONHASHSEED": str(seed), "TZ": f"UTC{seed:+}", IN_REPLAY: "1"}
            ran = subprocess.run([sys.executable, "-c", program, file], env=environment, stdin=subprocess.DEVNULL,
                                 capture_output=True, text=True, check=False)
            if ran.returncode != 0:
                raise AssertionError(f"{job['name']} fails in another process:\n{ran.stderr}")
            yield json.loads(file.read_text())


def difference_of(expected: Iterable[str], found: Iterable[str], where: str) -> str:
    what, one, other = next(three for three in zip(("result", "state"), expected, found, strict=True)
                            if three[1] != three[2])
    start = max(0, len(os.path.commonprefix([one, other])) - SHOWN_MAX // 3)
    one, other = (("..." if start else "") + text[start:start + SHOWN_MAX] for text in (one, other))
    return f"its {what} is {one}, but {where} it is {other}"


def class_of(job: dict[str, Any]) -> Any:
    """pytest may have loaded the module from a file that no import finds."""
    try:
        found: Any = importlib.import_module(job["module"]) if job["module"] != "__main__" else None
    except ModuleNotFoundError:
        found = None
    if found is None:
        spec = importlib.util.spec_from_file_location("zraft_checked", job["file"])
        assert spec is not None and spec.loader is not None, f"cannot load {job['file']}"
        found = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(found)
    for name in job["name"].split("."):
        found = getattr(found, name)
    return found


def constants_of(kind: type) -> list[str]:
    return [text_of(value) for base in kind.__mro__ for name, value in vars(base).items()
            if not name.startswith("__") and isinstance(value, (int, float, str, bytes, tuple))]


def replay(job: dict[str, Any]) -> dict[str, Any]:
    """Returns what the first instance has shown, and the first step at which a later one differs."""
    kind = class_of(job)
    steps = [Step(is_command, bytes.fromhex(request)) for is_command, request in job["steps"]]
    differences: list[tuple[int, str]] = []

    def start() -> Run:
        return Run(kind, job["seconds"], job["program_version"])

    def compare(run: Run, numbers: Iterable[int], where: str) -> None:
        for number in numbers:
            if (found := run.observe(number, steps[number])) != seen[number]:
                return differences.append((number, difference_of(seen[number], found, where)))

    first = start()
    states = [first.state()]
    seen, constants = [], constants_of(kind)
    for number, step in enumerate(steps):
        seen.append(first.observe(number, step))
        if constants_of(kind) != constants:
            differences.append((number, "it changes an attribute of the class, which is in no snapshot"))
    if not job["is_full"]:
        return {"seen": seen, "difference": None}
    states += [state for _, state in seen]
    differences += [(number, difference_of(("", states[number + 1]), ("", states[number]), "before this query"))
                    for number, step in enumerate(steps)
                    if not step.is_command and states[number] != states[number + 1]]
    compare(start(), range(len(steps)), "in a second instance")
    commands = [number for number, step in enumerate(steps) if step.is_command]
    compare(start(), [*commands, *range(commands[-1] + 1, len(steps))], "without the queries, as at a follower,")
    source = start()
    for number in range(len(steps)) if hasattr(source.machine, "snapshot") else ():
        pieces = source.begin_snapshot()
        compare(source, [number], "after snapshots")  # before the pieces are taken, as in a node
        restored = start()
        restored.context.run(restored.machine.restore, b"".join(pieces))
        compare(restored, range(number, min(len(steps), number + STEPS_AFTER_RESTORE)),
                f"after a restore of the state before step {number + 1}")
    return {"seen": seen, "difference": min(differences, key=lambda one: one[0], default=None)}
