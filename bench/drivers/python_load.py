# SPDX-License-Identifier: Apache-2.0
#
# One of the three processes of bench/python_libraries.py: a member of a counter. The one that leads keeps commands in
# flight, and prints one line of JSON. They all run until they are killed.
#
#   python_load.py SETTING NUMBER DIRECTORY IN_FLIGHT SECONDS ADDRESS...
#
# SETTING: zraft, zraft-many or zraft-object; default, for PySyncObj; or the period of its ticks and messages in ms,
# with a + if it gathers commands until then.
import asyncio
import json
import sys
import threading
import time
from typing import Any

import pysyncobj  # type: ignore[import-not-found]

import zraft

COMMAND = bytes(16)
WARM_UP = 1.0  # seconds
COMMANDS_IN_CALL = 256


class Meter:
    def __init__(self, seconds: float) -> None:
        self.seconds, self.begins = seconds, time.perf_counter() + WARM_UP
        self.ends = self.begins + seconds
        self.latencies: list[float] = []
        self.count = self.errors = 0

    def note(self, begun: float, count: int = 1) -> float:
        """Notes commands that have ended, and returns the time."""
        now = time.perf_counter()
        if self.begins <= now < self.ends:
            self.latencies.append(now - begun)
            self.count += count
        return now

    def report(self) -> None:
        times = sorted(self.latencies) or [self.seconds]
        print(json.dumps({"per_second": self.count / self.seconds, "errors": self.errors,
                          "median_ms": 1000 * times[len(times) // 2], "p99_ms": 1000 * times[len(times) * 99 // 100]}),
              flush=True)


class Counter:
    count = 0

    def apply(self, command: bytes) -> bytes:
        self.count += 1
        return b"%d" % self.count

    def query(self, query: bytes) -> bytes:
        return b"%d" % self.count

    def snapshot(self) -> bytes:
        return b"%d" % self.count

    def restore(self, state: bytes) -> None:
        self.count = int(state)


class CounterObject:
    count = 0

    @zraft.command
    def add(self, command: bytes) -> int:
        self.count += 1
        return self.count


async def run_zraft(setting: str, number: int, directory: str, in_flight: int, seconds: float,
                    addresses: list[str]) -> None:
    kind = CounterObject if setting == "zraft-object" else Counter
    count = min(in_flight, COMMANDS_IN_CALL) if setting == "zraft-many" else 1
    async with zraft.Node(str(number), addresses[number], directory, {"counter": kind}) as node:
        member = node.member("counter")
        await member.ensure_group_async(f"{place}@{address}" for place, address in enumerate(addresses))
        while not member.view.leads:
            await asyncio.sleep(0.1)
        meter = Meter(seconds)
        forms: dict[str, Any] = {"zraft": (member.propose_async, COMMAND),
                                 "zraft-many": (member.propose_many_async, [COMMAND] * count),
                                 "zraft-object": (member.proxy_async(CounterObject).add, COMMAND)}
        propose, argument = forms[setting]

        async def call() -> None:
            now = time.perf_counter()
            while now < meter.ends:
                await propose(argument)
                now = meter.note(now, count)

        await asyncio.gather(*(call() for _ in range(in_flight // count)))
        meter.report()
        await node.wait_async()


class SyncedCounter(pysyncobj.SyncObj):  # type: ignore[misc]
    count = 0

    @pysyncobj.replicated  # type: ignore[untyped-decorator]
    def add(self, command: bytes) -> int:
        self.count += 1
        return self.count


def run_rival(setting: str, number: int, directory: str, in_flight: int, seconds: float, addresses: list[str]) -> None:
    tuning: dict[str, float] = {}
    if setting != "default":
        period = float(setting.rstrip("+")) / 1000
        tuning = {"autoTickPeriod": period, "appendEntriesPeriod": period, "appendEntriesUseBatch": "+" in setting,
                  "logCompactionMinEntries": 100_000, "sendBufferSize": 1 << 20, "recvBufferSize": 1 << 20}
    settings = pysyncobj.SyncObjConf(journalFile=f"{directory}.journal", fullDumpFile=f"{directory}.dump",
                                     connectionRetryTime=0.1, **tuning)
    counter = SyncedCounter(addresses[number], addresses[:number] + addresses[number + 1:], settings)
    while not counter._isLeader():
        time.sleep(0.1)
    meter = Meter(seconds)

    def call(begun: float) -> None:
        def done(_: Any, error: int) -> None:
            meter.errors += error != pysyncobj.FAIL_REASON.SUCCESS
            if (now := meter.note(begun)) < meter.ends:
                call(now)

        counter.add(COMMAND, callback=done)

    for _ in range(in_flight):
        call(time.perf_counter())
    time.sleep(WARM_UP + seconds)
    meter.report()
    threading.Event().wait()


def main() -> None:
    setting, number, directory, in_flight, seconds, *addresses = sys.argv[1:]
    load = (int(number), directory, int(in_flight), float(seconds), addresses)
    if setting.startswith("zraft"):
        asyncio.run(run_zraft(setting, *load))
    else:
        run_rival(setting, *load)


if __name__ == "__main__":
    main()
