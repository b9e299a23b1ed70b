# SPDX-License-Identifier: Apache-2.0
#
# The end-to-end tests of etcd itself, unchanged. They start the program `etcd` of a directory, which is zraftd here.
# Their ports are fixed, so each test gets a network of its own, and several run at once.
import concurrent.futures
import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable

from harness.programs import ALONE, BUILT, ETCD, etcd_tools, link_etcd, need

MODULE = "go.etcd.io/etcd/tests/v3"
PLACE = BUILT / f"end-to-end-{ETCD}"
LONGEST = 600  # seconds for a test
IN_VAIN = 20  # for one that is known to wait for what never comes

Verdict = tuple[str, str]  # passed, skipped or failed, and a message

# These take more than a minute each. They begin first, and in different parts.
SLOW = ("TestAuthority", "TestMemberAdd", "TestMemberRemove", "TestVerifyHashKVAfterCompact")

# The 45 of 316 tests that etcd itself does not pass in this way.
NOT_RUN = {
    "skipped, because they are not written yet": (
        "TestDowngradeWith*Auth",
        "TestMoveLeaderWith*Auth",
        "TestSnapshotWith*Auth",
    ),
    "skipped without the previous release of etcd": (
        "TestDowngradeUpgrade*",
        "TestDowngradeCancellation*",
        "TestReleaseUpgrade*",
        "TestClusterUpgradeAfterPromotingMembers",
        "TestV2DeprecationSnapshot*",
    ),
    "skipped without failpoints": (
        "TestRecoverSnapshotBackend",
        "TestReproduce17780",
        "TestReproduce19406",
        "TestIssue20271",
        "TestSnapDB*",
        "TestLeaseRevokeDuringRenew",
        "TestResumeCompactionOnTombstone",
    ),
    "fails with etcd 3.7.4 on two busy cores, outside of its repository": (
        "TestCtlV3AuthCertCNWithWithConcurrentOperation",
        "TestCtlV3AuthFromKeyPerm",
        "TestEtcdExampleConfig",
        "TestEtcdUnixPeers",
        "TestEtcdPeerLocalAddr",
        "TestGrpcproxyAndCommonName",
        "TestGrpcproxyAndListenCipherSuite",
        "TestWatchDelayForPeriodicProgressNotification",
        "TestWatchDelayForEvent",
    ),
}


def is_run(test: str) -> bool:
    return not any(fnmatch.fnmatchcase(test, pattern) for patterns in NOT_RUN.values() for pattern in patterns)


def run_alone(
    test: str, command: list[object], current: pathlib.Path, environment: dict[str, str], log: pathlib.Path,
    seconds: int | None = None,
) -> Verdict:
    """Runs a test of Go in a network of its own. The log stays unless the test has passed."""
    try:
        with open(log, "w") as out:
            status = subprocess.call([*ALONE, *map(str, command), "-test.v"], cwd=current, env=os.environ | environment,
                                     stdin=subprocess.DEVNULL, stdout=out, stderr=out, timeout=seconds)
    except subprocess.TimeoutExpired:
        return "failed", f"did not end within {seconds} s; see {log}"
    ended = re.search(rf"^--- (PASS|SKIP): {test} ", log.read_text(errors="replace"), re.MULTILINE)
    if status != 0 or not ended:
        return "failed", f"see {log}"
    if ended[1] == "SKIP":
        return "skipped", ""
    log.unlink()
    return "passed", ""


class Package:
    """The program with the tests of one package, and the server that it starts."""

    def __init__(self, name: str, system: str, logs: pathlib.Path, programs: pathlib.Path):
        self.name, self.logs = name, logs
        self.program, self.bin = PLACE / f"{name}.test", programs
        if not (PLACE / "go.sum").exists():
            PLACE.mkdir(parents=True, exist_ok=True)
            (PLACE / "go.mod").write_text("module suites\n\ngo 1.27\n")
            need(["go", "get", f"{MODULE}@{ETCD}"], cwd=PLACE)
        if not self.program.exists():
            flags = ["-mod=mod", "-vet=off", "-tags", "e2e"]
            need(["go", "test", *flags, "-c", "-o", self.program, f"{MODULE}/{name}"], cwd=PLACE)
        self.sources = pathlib.Path(need(["go", "list", "-m", "-f", "{{.Dir}}", MODULE], cwd=PLACE).strip())
        link_etcd(self.bin, system)
        for tool in ("etcdctl", "etcdutl"):
            (self.bin / tool).symlink_to(etcd_tools() / tool)

    def tests(self, pattern: str) -> list[str]:
        listed = need([self.program, "-bin-dir", self.bin, "-test.list", pattern], cwd=self.sources / self.name)
        return [word for word in listed.split() if word.startswith("Test")]

    def run(self, test: str, subtests: str, seconds: int) -> Verdict:
        with tempfile.TemporaryDirectory() as scratch:
            # Some servers write into the current directory, and the certificates are in ../fixtures.
            current = pathlib.Path(scratch, self.name)
            current.mkdir()
            current.with_name("fixtures").symlink_to(self.sources / "fixtures")
            command = [self.program, "-bin-dir", self.bin, "-test.run", f"^{test}${subtests}"]
            return run_alone(test, command, current, {"TMPDIR": scratch}, self.logs / f"{test}.log", seconds)


def run(
    name: str, system: str, logs: pathlib.Path, only: str | None, part: slice, jobs: int,
    waits_in_vain: Callable[[str], bool],
) -> dict[str, Verdict]:
    """Runs a part of the tests of a package, or of those that match `only`, a pattern of `go test -run`. Each result
    is added to the file `results` among the logs at once."""
    if not only:
        shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(exist_ok=True)
    pattern, slash, subtests = (only or ".").partition("/")
    with tempfile.TemporaryDirectory() as programs, concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        package = Package(name, system, logs, pathlib.Path(programs))
        tests = [test for test in package.tests(pattern) if only or is_run(test)]
        tests = sorted(tests, key=lambda test: test not in SLOW)[part]

        def run_one(test: str) -> Verdict:
            result = package.run(test, slash + subtests, IN_VAIN if waits_in_vain(test) else LONGEST)
            with open(logs / "results", "a") as results:
                print(test, result[0], file=results)
            return result

        return dict(zip(tests, pool.map(run_one, tests)))
