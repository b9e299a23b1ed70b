#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# One odd member among three: a seed makes it small, far, half connected or overloaded, or gives it other flags. zraft
# and a real etcd go through the same, side by side, while clients write, renew leases, and ask for the time left.
# A seed fails if zraft breaks one of odd_site.LAWS, or fails a claim that holds for etcd.
#
#   test/suites/comparisons/odd.py [--seed N] [--rounds N] [--jobs N]
#
# It needs the right to make a cgroup. A seed repeats the trouble, and not its timing.
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import random
import signal
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness.etcd_json import encoded
from harness.memory import Cap
from harness.programs import etcd_tools
from odd_site import LAWS, Site

MIB = 1 << 20
TROUBLE_SECONDS = 14  # longer than a lease


def restart(site, wrapper=(), flags=()):
    site.odd.kill()
    site.odd.program, site.odd.flags = [*wrapper, *site.leader.program], [*site.flags, *flags]
    site.odd.launch()


def await_odd(site):
    """etcd may have forgotten the token."""
    site.odd.await_port(site.odd.port)
    if site.token:
        site.log_in()
    return site.insist(site.odd, "kv/range", key=encoded("written/"), range_end=encoded("written0"))


def fill(site, mebibytes):
    """Long keys stay in the memory of both systems. Some are written twice, which makes a history."""
    for part in [*range(mebibytes * 8), *range(mebibytes)]:
        puts = [{"requestPut": {"key": encoded(f"{part:05}{number:05}" * 100)}} for number in range(118)]
        site.expect_served("the usual members take each write", site.ask(site.leader, "kv/txn", success=puts))


def add_watches(site, stack):
    for stream in range(30):
        link = stack.enter_context(contextlib.closing(http.client.HTTPConnection(site.odd.etcd, timeout=3)))
        wanted = [json.dumps({"create_request": {"key": encoded(f"{stream}/{at:0900}")}}) for at in range(400)]
        try:
            link.request("POST", "/v3/watch", "\n".join(wanted), {"Authorization": site.token} if site.token else {})
            answers = stack.enter_context(link.getresponse())
            for _ in wanted:
                answers.readline()
        except (OSError, http.client.HTTPException):
            return


def cut(site, others, is_cut=True):
    for way in site.relays.between(site.odd, others):
        way.is_cut = is_cut


def small(site, dice, stack):
    kind = ["too little memory", "watches before the keys", "watches after the keys"][site.seed % 3]
    is_too_small = kind == "too little memory"
    cap = stack.enter_context(Cap("odd", (dice.choice([48, 64, 96]) if is_too_small else 128) * MIB))
    stack.callback(site.odd.kill)
    if is_too_small:
        fill(site, dice.choice([2, 12, 24]))
    restart(site, cap.wrapper())
    if not is_too_small:
        await_odd(site)
    site.begin_clients(has_lease_at_odd=False)
    site.last(3)
    if is_too_small and dice.random() < 0.5:
        site.odd.kill()
    if kind == "watches before the keys":
        add_watches(site, stack)
    fill(site, 32)
    if kind == "watches after the keys":
        add_watches(site, stack)
    site.last(3)
    if not is_too_small:
        site.expect("the odd member runs", site.odd.is_running(), site.odd.started().returncode)
    return kind


def far(site, dice, _):
    delay, rate, uploads = dice.choice([0, 0.05, 0.14]), dice.choice([250_000, 1_000_000]), dice.choice([0, 2, 8])
    site.begin_clients()
    for way in site.relays.between(site.odd, site.usual):
        way.delay, way.bytes_per_second = delay, rate
    node, value = dice.choice([site.odd, site.odd, site.leader]), encoded("v" * 300_000)
    for _ in range(uploads):
        site.repeat(2, lambda: site.ask(node, "kv/put", 5, key=encoded("upload"), value=value))
    site.last(TROUBLE_SECONDS)
    return f"{delay * 2000:.0f} ms, {rate * 8 // 10**6} Mbit/s, {uploads} uploads"


def half_connected(site, dice, _):
    kind = dice.choice(["short cuts", "short cuts", "no link to the leader", "a hung connection"])
    site.begin_clients(has_lease_at_odd=kind != "no link to the leader")
    site.last(3)
    if kind == "short cuts":
        for _ in range(2):
            cut(site, site.usual)
            site.last(dice.uniform(2, 3.5))
            cut(site, site.usual, False)
            site.last(3)
        return kind
    if kind == "a hung connection":
        pair = {site.odd.name, site.leader.name}
        links = [one for one in site.relays.connections if set(one.names) == pair and not one.closed.is_set()]
        dice.choice(links).hangs = True
    else:
        cut(site, [site.leader])
    site.last(TROUBLE_SECONDS)
    return kind


def overloaded(site, dice, _):
    stopped, clients = dice.choice([0.1, 0.5, 1.5]), dice.choice([0, 16])

    def starve():
        site.odd.signal(signal.SIGSTOP)
        site.last(stopped)
        site.odd.signal(signal.SIGCONT)

    site.begin_clients()
    site.repeat(stopped * 1.3, starve)
    for _ in range(clients):
        site.repeat(0.2, lambda: site.ask(site.odd, "kv/put", key=encoded("load"), value=encoded("v" * 10_000)))
    site.last(TROUBLE_SECONDS)
    return f"stands still for {stopped} s at a time, {clients} more clients"


def other_flags(site, dice, _):
    limit = dice.choice([100_000, 4 * MIB, 10 * MIB, 10 * MIB])
    flags = [f"--max-request-bytes={limit}", "--max-txn-ops=1000",
             dice.choice(["--election-timeout=600", "--election-timeout=5000", "--snapshot-count=20"])]
    restart(site, flags=flags)
    member = await_odd(site)["header"]["member_id"]
    if leads := dice.random() < 0.4:
        site.must(site.leader, "maintenance/transfer-leadership", targetID=member)
    site.begin_clients()
    for node, own in ((site.odd, limit), (site.third, 3 * MIB // 2)):
        for size in (own * 9 // 10, own * 11 // 10):
            answer = site.ask(node, "kv/put", 20, key=encoded("large"), value=encoded("v" * size))
            site.expect(f"a put of {size} bytes meets the limit {own}", ("error" in answer) == (size > own), answer)
    puts = [{"requestPut": {"key": encoded(f"many/{number}")}} for number in range(900)]
    site.expect_served("a long transaction", site.ask(site.odd, "kv/txn", success=puts))
    site.last(4)
    return " ".join(flags) + (", and leads" if leads else "")


ODDITIES = [small, far, half_connected, overloaded, other_flags]


def check_cut_off(site):
    site.is_over.set()
    cut(site, site.usual)
    local = {"kv/range": {"key": encoded("first"), "serializable": True}, "maintenance/status": {}, "lease/leases": {}}
    for path, request in local.items():
        site.expect_served(f"a member that is cut off serves {path}", site.ask(site.odd, path, **request))


def check_healed(site, first):
    for way in site.relays.ways.values():
        way.delay, way.bytes_per_second, way.is_cut = 0, float("inf"), False
    site.end_clients()
    site.expect("the usual members run", all(node.is_running() for node in site.usual), "an ended process")
    if not site.odd.is_running():
        restart(site)
    found = await_odd(site)
    site.expect_served("the odd member serves again", found)
    if "error" not in found:
        lost = site.written - {item["key"] for item in found.get("kvs", [])}
        site.expect("acknowledged writes stay", not lost, f"{len(lost)} too few")
    alarms = site.must(site.third, "maintenance/alarm").get("alarms")
    site.expect("no alarm", not alarms, alarms)
    site.expect_served("the history stays", site.ask(site.third, "kv/range", key=encoded("first"), revision=first))


def play(system, seed):
    """Returns what has happened, and the findings."""
    dice, oddity = random.Random(seed), ODDITIES[seed % len(ODDITIES)]
    flags = ["--bcrypt-cost=4", "--unsafe-no-fsync",
             dice.choice(["--quota-backend-bytes=2000000000", "--auto-compaction-retention=1h"])]
    story = oddity.__name__
    site = Site(system, seed, flags)
    try:
        with site:
            if dice.random() < 0.4:
                site.add_users()
                story += ", with users"
            first = site.must(site.leader, "kv/put", key=encoded("first"))["header"]["revision"]
            with contextlib.ExitStack() as stack:
                story += ": " + oddity(site, dice, stack)
            if site.odd.is_running() and oddity is not other_flags:
                check_cut_off(site)
            check_healed(site, first)
    except AssertionError as why:
        site.expect("the round ends", False, why)
    return story, site.findings


def main():
    parser = argparse.ArgumentParser(description="Make one member odd, and compare zraft with a real etcd.")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="of the first round")
    parser.add_argument("--rounds", type=int, default=len(ODDITIES))
    parser.add_argument("--jobs", type=int, default=1, help="rounds at a time")
    arguments = parser.parse_args()
    etcd_tools()
    failed = []
    with concurrent.futures.ProcessPoolExecutor(2 * arguments.jobs, max_tasks_per_child=1) as pool:
        rounds = {seed: [pool.submit(play, system, seed) for system in ("zraft", "etcd")]
                  for seed in range(arguments.seed, arguments.seed + arguments.rounds)}
        for seed, both in rounds.items():
            (story, ours), (_, theirs) = (one.result() for one in both)
            faults = [claim for claim, how in ours.items() if how and (claim in LAWS or not theirs.get(claim))]
            print(f"seed {seed}, {story}", flush=True)
            for claim in faults:
                print(f"  FAULT: {claim}: {ours[claim]}", flush=True)
            for claim in filter(theirs.get, theirs):
                print(f"  {'both fail' if ours.get(claim) else 'etcd fails'}: {claim}: {theirs[claim]}", flush=True)
            if faults:
                failed.append(seed)
    print(f"{arguments.rounds - len(failed)} passed, {len(failed)} failed", *failed)
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
