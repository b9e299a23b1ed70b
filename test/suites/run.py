#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs the tests that etcd and its client libraries bring with them, and programs that use etcd, on zraft. They come
# from the package registries into build/etcd, which stays for the next run.
#
#   test/suites/run.py [--system etcd] [--kill SECONDS] [SUITE...]        (make test-etcd LEADER_KILLS=10)
#   test/suites/run.py etcd-common --run '^TestKVPut$/NoTLS'              (make test-etcd SUITE=etcd-common RUN=...)
#
# --system etcd runs them on a real etcd: what fails there too is no fault of zraft. --kill kills the leader every
# SECONDS, and restarts it. Prints each test that failed, with the reason if known_failures.toml has one. The exit
# status is 1 if there is a failure without a reason.
import argparse
import collections
import fnmatch
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import time
import tomllib
import xml.etree.ElementTree
from collections.abc import Callable
from dataclasses import dataclass, field

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
from deployments import kubernetes, patroni
from harness.etcd_cluster import EtcdCluster
from harness.programs import ALONE, BUILT, ETCD, ROOT, build_go, etcd_tools, go_source, need
from robustness import robustness
from upstream import end_to_end, kubernetes_storage
from upstream.restarts import LeaderKiller, start_restarter

HERE = pathlib.Path(__file__).resolve().parent
LONGEST = 1800  # seconds for a suite
COMPARED = 60  # seconds
WHOLE = slice(None)


@dataclass
class Outcome:
    passed: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)  # with the message


def run(command: list[object], log: pathlib.Path | None = None, **more: object) -> int:
    """Runs a command that may fail. Its output goes to the log."""
    with open(log or os.devnull, "a") as out:
        ran = subprocess.run(
            [str(word) for word in command], stdout=out, stderr=out, check=False, timeout=LONGEST, **more
        )  # type: ignore[call-overload]
    return int(ran.returncode)


def python_source(name: str, version: str, *packages: str) -> tuple[pathlib.Path, pathlib.Path]:
    """The unpacked source of a Python package, and the Python that has it and these packages installed."""
    place = BUILT / f"{name}-{version}"
    python = place / "venv/bin/python"
    if not python.exists():
        shutil.rmtree(place, ignore_errors=True)
        place.mkdir(parents=True)
        need(["/usr/bin/python3", "-m", "venv", place / "venv"])  # these old clients need Debian's older Python
        need(
            [
                python,
                "-m",
                "pip",
                "--quiet",
                "download",
                "--no-deps",
                "--no-binary",
                name,
                "--dest",
                place,
                f"{name}=={version}",
            ]
        )
        with tarfile.open(next(place.glob("*.tar.gz"))) as archive:
            archive.extractall(place, filter="data")
        need([python, "-m", "pip", "--quiet", "install", f"{name}=={version}", *packages])
    return next(path for path in place.iterdir() if path.is_dir() and path.name != "venv"), python


def pytest(
    python: pathlib.Path, source: pathlib.Path, log: pathlib.Path, environment: dict[str, str], *arguments: str
) -> Outcome:
    report = log.with_suffix(".xml")
    report.unlink(missing_ok=True)
    run(
        [python, "-m", "pytest", "--timeout", "120", f"--junit-xml={report}", "-o", "junit_family=xunit1", *arguments],
        log,
        cwd=source,
        env=os.environ | environment,
    )
    outcome = Outcome()
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        name = f"{case.get('classname', '').rpartition('.')[2]}.{case.get('name')}"
        problem = next((child for child in case if child.tag in ("failure", "error")), None)
        if problem is not None:
            outcome.failed[name] = (problem.text or "").strip().rpartition("\n")[2]
        elif case.find("skipped") is not None:
            outcome.skipped.append(name)
        else:
            outcome.passed.append(name)
    return outcome


def python_etcd3(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    # The messages of this library were generated for protobuf 3.
    source, python = python_source(
        "etcd3", "0.12.0", "protobuf<4", "tenacity==6.1.0", "pytest", "pytest-timeout", "mock", "hypothesis<5.40"
    )
    return pytest(
        python,
        source,
        log,
        {"PYTHON_ETCD_HTTP_URL": f"http://{cluster.endpoints[0]}", "TEST_ETCD_VERSION": "v3.6.0"},
        "tests",
    )


def tooz_grpc(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    # The last version with this driver.
    source, python = python_source(
        "tooz",
        "2.11.1",
        "etcd3",
        "protobuf<4",
        "pytest<8.2",
        "pytest-timeout",
        "testtools<2.8",
        "fixtures",
        "setuptools<81",
        "oslo.utils<5",
        "ddt",
        "tenacity==6.1.0",
    )
    return pytest(
        python, source, log, {"TOOZ_TEST_URL": f"etcd3://{cluster.endpoints[0]}"}, "tooz/tests/test_coordination.py"
    )


def tooz_http(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    source, python = python_source(
        "tooz",
        "9.2.0",
        "etcd3gw",
        "sysv_ipc",
        "pymemcache",
        "redis",
        "pytest",
        "pytest-timeout",
        "testtools",
        "fixtures",
    )
    return pytest(
        python,
        source,
        log,
        {"TOOZ_TEST_URL": f"etcd3+http://{cluster.endpoints[0]}?api_version=v3"},
        "tooz/tests/test_coordination.py",
    )


def npm_etcd3(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    # The last version that contains its tests. They want a server with TLS: plain.js removes it.
    place = BUILT / "npm"
    package = place / "node_modules/etcd3"
    if not package.exists():
        place.mkdir(parents=True, exist_ok=True)
        (place / "package.json").write_text("{}")
        need(
            [
                "npm",
                "install",
                "--silent",
                "etcd3@1.0.2",
                "mocha@8",
                "chai@4",
                "chai-as-promised@7",
                "chai-subset@1",
                "sinon@9",
            ],
            cwd=place,
        )
        shutil.copytree(package / "proto", package / "lib/proto", dirs_exist_ok=True)
        for name in ("certs/ca.crt", "certs/etcd0.localhost.crt", "private/etcd0.localhost.key"):
            path = package / "lib/src/test/certs" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch()
    report = log.with_suffix(".json")
    report.unlink(missing_ok=True)
    run(
        [
            "node_modules/.bin/mocha",
            "--exit",
            "--timeout",
            "20000",
            "--require",
            HERE / "upstream/plain.js",
            "--require",
            package / "lib/src/test/_setup.js",
            "--reporter",
            "json",
            package / "lib/src/test/*.test.js",
        ],
        report,
        cwd=place,
        env=os.environ | {"ETCD_ADDR": cluster.endpoints[0], "ETCD_VERSION": "3.6.0"},
    )
    text = report.read_text()
    found = json.loads(text[text.index('{\n  "stats"') :])
    return Outcome(
        [one["fullTitle"] for one in found["passes"]],
        [one["fullTitle"] for one in found["pending"]],
        {one["fullTitle"]: one["err"].get("message", "").partition("\n")[0] for one in found["failures"]},
    )


def go_test(
    place: pathlib.Path, log: pathlib.Path, environment: dict[str, str], module: str, *arguments: str
) -> Outcome:
    """Runs the tests of packages of this module. Their names follow it in the outcome."""
    report = log.with_suffix(".json")
    report.unlink(missing_ok=True)
    run(
        ["go", "test", "-json", "-count", "1", "-p", "1", "-parallel", "1", "-timeout", "20m", *arguments],
        report,
        cwd=place,
        env=os.environ | environment,
    )
    outcome = Outcome()
    output: dict[str, str] = collections.defaultdict(str)
    running: set[str] = set()
    for event in (json.loads(line) for line in report.read_text().splitlines() if line.startswith("{")):
        if "Test" not in event and "FailedBuild" not in event:
            continue
        name = f"{event.get('Package', '').removeprefix(module + '/')}.{event.get('Test')}"
        if event["Action"] == "run":
            running.add(name)
        elif event["Action"] == "output":
            output[name] += event["Output"]
        elif event["Action"] == "pass":
            outcome.passed.append(name)
        elif event["Action"] == "skip":
            outcome.skipped.append(name)
        elif event["Action"] == "fail":
            outcome.failed[name] = " ".join(output[name].split())
    ended = {*outcome.passed, *outcome.skipped, *outcome.failed}
    outcome.failed |= {name: f"did not end: {output[name][-200:]}" for name in running - ended}
    return outcome


# The end of the function that starts etcd for the tests of its client.
STARTED = r"(c\.Launch\(t\)\n\n\treturn ).*"
CLIENTV3 = (
    "common",
    "integration/clientv3",
    *(
        f"integration/clientv3/{name}"
        for name in ("concurrency", "connectivity", "examples", "experimental/recipes", "lease", "watch")
    ),
)

# Tests that change, stop, fill or configure the members, or look into them. The members are not theirs here.
NOT_CLIENTV3 = (
    "(?i:learner|snapshot|(^Test|_)member_?(add|remove|update|promote|stop|list)|partition|shutdown|quota|"
    "authority|authgracefuldisable|authrevisionconsistency|authtestcachereload|alarmlistonmemberrestart|"
    "serverstop|stoppedserver|noquorum|lostquorum|leasingreconnect|waitsoncurrentholder|requireleader|dialtls|"
    "compactionhash|defragonline|kvgetretry|kvputerror|progressnotify)"
)
# Tests that get a new cluster, because they expect revision 2 for their first change.
NEW_FOR_CLIENTV3 = (
    "^Test(Watch$|Watch/|Compact$|Compact/|KVRange|KVCompact|KVGetStreamCompacted|LeaseLeases|LeasingTxnOwnerIf|"
    "V3Watch(FromCurrent|Future|CurrentPut|EmptyKey|Multiple|WithFilter|ProgressWaitsForSync$)|"
    "Watch(CompactRevision|Fragment|RequestProgress|Resume(AfterDisconnect|Compacted)))"
)
# Tests that get a cluster with their settings, and leave users or alarms in it.
OWN_FOR_CLIENTV3 = "Auth|User|Role|Alarm"


def go_clientv3(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    place, module = BUILT / f"clientv3-{ETCD}", "go.etcd.io/etcd/tests/v3"
    packages = [f"{module}/{name}" for name in CLIENTV3]
    framework = place / "tests/framework/integration"
    if not (place / "go.sum").exists():
        shutil.rmtree(place, ignore_errors=True)
        shutil.copytree(go_source(place, f"{module}@{ETCD}"), place / "tests", copy_function=shutil.copyfile)
        need(["go", "mod", "edit", f"-replace={module}=./tests"], cwd=place)
        need(["go", "get", "-t", *packages], cwd=place)
    text, count = re.subn(STARTED, r"\1useExternal(t.Name(), c)", (framework / "cluster.go").read_text())
    if count != 1:
        sys.exit(f"suites: {framework}/cluster.go has changed: find where NewCluster returns")
    (framework / "cluster.go").write_text(text)
    shutil.copy(HERE / "upstream/clientv3/external.go", framework)
    environment = {
        "ETCD_ENDPOINTS": ",".join(cluster.lasting_endpoints),
        "ETCD_RESTARTER": start_restarter(cluster, NEW_FOR_CLIENTV3, OWN_FOR_CLIENTV3),
    }
    return go_test(place, log, environment, module, "-tags", "integration", "-skip", NOT_CLIENTV3, *packages)


# Cilium keeps the state of its network in etcd: identities with leases and locks, and lists that watches keep current.
CILIUM = "github.com/cilium/cilium"


def cilium(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    address = f"{CILIUM}/pkg/kvstore.etcdDummyAddress=http://{cluster.lasting_endpoints[0]}"
    return go_test(
        go_source(BUILT / "cilium", f"{CILIUM}@v1.20.5"),
        log,
        {"INTEGRATION_TESTS": "true"},
        f"{CILIUM}/pkg",
        *("-vet=off", "-ldflags", f"-X {address}", "./pkg/kvstore", "./pkg/kvstore/store", "./pkg/kvstore/allocator"),
    )


JETCD = """<project><modelVersion>4.0.0</modelVersion>
<groupId>suites</groupId><artifactId>jetcd</artifactId><version>1</version>
<dependencies><dependency><groupId>io.etcd</groupId><artifactId>jetcd-core</artifactId><version>0.8.6</version>
</dependency></dependencies></project>
"""


def jetcd(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    place = BUILT / "jetcd"
    if not (place / "jars").exists():
        place.mkdir(parents=True, exist_ok=True)
        (place / "pom.xml").write_text(JETCD)
        need(["mvn", "--quiet", "dependency:copy-dependencies", "-DoutputDirectory=jars"], cwd=place)
    run(["java", "-cp", place / "jars/*", HERE / "upstream/Jetcd.java", f"http://{cluster.endpoints[0]}"], log)
    lines = [line.split(maxsplit=1) for line in log.read_text().splitlines()]
    failed = [words[1].partition(": ") for words in lines if words[:1] == ["failed"]]
    return Outcome(
        [words[1] for words in lines if words[:1] == ["passed"]], [], {name: problem for name, _, problem in failed}
    )


def rust_client(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    """The tests of the crate etcd-client. They know only the usual port."""
    place = BUILT / "rust"
    if not (place / "Cargo.lock").exists():
        shutil.rmtree(place, ignore_errors=True)
        need(["cargo", "init", "--quiet", "--vcs", "none", "--name", "suites", place])
        need(["cargo", "add", "--quiet", "etcd-client@0.21.1"], cwd=place)
    packages = json.loads(need(["cargo", "metadata", "--quiet", "--format-version", "1"], cwd=place))["packages"]
    manifest = next(one["manifest_path"] for one in packages if one["name"] == "etcd-client")
    # They expect tokens that expire soon, and the user root.
    cluster.start_again_empty(["--auth-token-ttl=2"])
    cluster.etcdctl(cluster.endpoints[0], "user", "add", "root:rootpwd")
    cluster.etcdctl(cluster.endpoints[0], "user", "grant-role", "root", "root")
    run(
        ["cargo", "test", "--manifest-path", manifest, "--target-dir", place / "target", "--test", "client", "--"]
        + ["--test-threads", "1"],
        log,
    )
    outcome = Outcome()
    for name, result in re.findall(r"^test (test_\w+) \.\.\. (\w+)", log.read_text(), re.MULTILINE):
        if result == "FAILED":
            outcome.failed[name] = f"see {log}"
        else:
            (outcome.passed if result == "ok" else outcome.skipped).append(name)
    return outcome


def comparison(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
    """Compares the answers with those of etcd."""
    compare = build_go(HERE / "comparisons/compare")
    arguments = ["--seconds", COMPARED, "--seed", int(time.time()), *cluster.lasting_endpoints]
    status = run([compare, *arguments], log)
    return Outcome(["random requests"]) if status == 0 else Outcome(failed={"random requests": f"see {log}"})


def program(
    test: str, check: Callable[[EtcdCluster, pathlib.Path], None], place: str
) -> Callable[[EtcdCluster, pathlib.Path], Outcome]:
    """A program that keeps its state in etcd, as one test."""

    def run_it(cluster: EtcdCluster, log: pathlib.Path) -> Outcome:
        try:
            check(cluster, BUILT / place)
        except AssertionError as problem:
            return Outcome(failed={test: str(problem)})
        return Outcome([test])

    return run_it


SUITES: dict[str, Callable[[EtcdCluster, pathlib.Path], Outcome]] = {
    "python-etcd3": python_etcd3,
    "tooz-grpc": tooz_grpc,
    "tooz-http": tooz_http,
    "npm-etcd3": npm_etcd3,
    "go-clientv3": go_clientv3,
    "cilium": cilium,
    "jetcd": jetcd,
    "rust-etcd-client": rust_client,
    # Patroni decides by keys and leases which of two PostgreSQL servers is the primary.
    "postgresql": program("failover", patroni.check, "patroni"),
    # The first run builds the API server of Kubernetes, which takes some minutes.
    "kube-apiserver": program("objects", kubernetes.check, "kubernetes"),
    "comparison": comparison,
}
KILL_THEMSELVES = ("postgresql", "kube-apiserver")  # the leader, with or without --kill


def outcome_of(results: dict[str, tuple[str, str]]) -> Outcome:
    """Each result is passed, skipped or failed, with a message."""
    outcome = Outcome()
    for test, (result, message) in results.items():
        if result == "failed":
            outcome.failed[test] = message
        else:
            (outcome.passed if result == "passed" else outcome.skipped).append(test)
    return outcome


def own_tests(package: str) -> Callable[[argparse.Namespace, pathlib.Path], Outcome]:
    """The end-to-end tests in one package of etcd."""

    def run_them(arguments: argparse.Namespace, logs: pathlib.Path) -> Outcome:
        def waits_in_vain(test: str) -> bool:
            return arguments.system == "zraft" and (reason_of(f"etcd-{package}", test, 0) or "").startswith("waits")

        only, part = arguments.run, arguments.part
        return outcome_of(end_to_end.run(package, arguments.system, logs, only, part, arguments.jobs, waits_in_vain))

    return run_them


def storage_tests(package: str) -> Callable[[argparse.Namespace, pathlib.Path], Outcome]:
    """The tests in one package of Kubernetes' storage layer."""
    return lambda arguments, logs: outcome_of(
        kubernetes_storage.run(package, arguments.system, logs, arguments.run, arguments.part, arguments.jobs)
    )


def deployments(*tests: str) -> Callable[[argparse.Namespace, pathlib.Path], Outcome]:
    """Tests of deployments.py, each in a network of its own."""

    def run_them(arguments: argparse.Namespace, logs: pathlib.Path) -> Outcome:
        etcd_tools()  # The tests cannot reach a registry.
        kubernetes.install_with_kubeadm()
        python = need([ROOT / "tools/python_env.sh"]).strip()
        shutil.rmtree(logs, ignore_errors=True)
        outcome = Outcome()
        for test in tests:
            log = logs / test / "test.log"
            log.parent.mkdir(parents=True)
            if run([*ALONE, python, HERE / "deployments/deployments.py", test, arguments.system, log.parent], log) == 0:
                outcome.passed.append(test)
            else:
                outcome.failed[test] = f"see {log}: {log.read_text().strip().splitlines()[-1:]}"
        return outcome

    return run_them


def swap_under_patroni(arguments: argparse.Namespace, logs: pathlib.Path) -> Outcome:
    outcome = Outcome()
    for test, steps in {"all_at_once": [[0, 1, 2]], "one_by_one": [[0], [1], [2]]}.items():
        try:
            with EtcdCluster("etcd", logs / test, is_durable=True) as cluster:
                patroni.check_swap(cluster, BUILT / "patroni", arguments.system, steps)
            outcome.passed.append(test)
        except AssertionError as problem:
            outcome.failed[test] = str(problem)
    return outcome


def robustness_rounds(arguments: argparse.Namespace, logs: pathlib.Path) -> Outcome:
    passed, failed = robustness.run(arguments.system, logs)
    return Outcome(passed, [], failed)


# --run, --part and --jobs apply to these.
SELECTABLE_SUITES = {
    "etcd-common": own_tests("common"),
    "etcd-e2e": own_tests("e2e"),
    "kubernetes-etcd3": storage_tests("etcd3"),
    "kubernetes-cacher": storage_tests("cacher"),
}
# These start the program `etcd` themselves, so --kill does not apply.
STARTING_SUITES: dict[str, Callable[[argparse.Namespace, pathlib.Path], Outcome]] = {
    "deployments": deployments("kubeadm", "kubeadm_join", "compose"),
    "swap-kubernetes": deployments("swap_all_at_once", "swap_one_then_the_rest", "swap_one_by_one"),
    "swap-patroni": swap_under_patroni,
    **SELECTABLE_SUITES,
    "robustness": robustness_rounds,
}


def reason_of(suite: str, test: str, killed: int) -> str | None:
    tables = tomllib.loads((HERE / "known_failures.toml").read_text())
    known = tables.get(suite, {}) | (tables.get(f"{suite} --kill", {}) if killed else {})
    return next((reason for pattern, reason in known.items() if fnmatch.fnmatchcase(test, pattern)), None)


def report(suite: str, outcome: Outcome, seconds: float, killed: int) -> bool:
    """Prints the result, and returns whether a test failed without a known reason."""
    is_unknown = False
    print(
        f"{suite}: {len(outcome.passed)} passed, {len(outcome.failed)} failed, {len(outcome.skipped)} skipped, "
        f"{seconds:.0f} s{f', {killed} leaders killed' if killed else ''}",
        flush=True,
    )
    for test, message in outcome.failed.items():
        reason = reason_of(suite, test, killed)
        is_unknown |= reason is None
        print(f"  {test}: {reason or f'UNKNOWN: {message[:200]}'}", flush=True)
    return is_unknown


def part_of(text: str) -> slice:
    found = re.fullmatch(r"([0-9]+)/([0-9]+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise argparse.ArgumentTypeError(f"{text} is no part: write K/N with K from 1 to N, such as 1/4")
    return slice(int(found[1]) - 1, None, int(found[2]))


def main() -> None:
    names, selectable = [*SUITES, *STARTING_SUITES], ", ".join(SELECTABLE_SUITES)
    parser = argparse.ArgumentParser(description="Run the tests of etcd and of its client libraries on zraft.")
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"default: all of {', '.join(names)}")
    parser.add_argument("--system", choices=("zraft", "etcd"), default="zraft")
    parser.add_argument("--kill", type=float, default=0, metavar="SECONDS", help="kill the leader every SECONDS")
    parser.add_argument("--run", metavar="PATTERN", help=f"run only these tests of {selectable}, as `go test -run`")
    parser.add_argument("--part", type=part_of, default=WHOLE, metavar="K/N", help="run part K of N of these suites")
    parser.add_argument("--jobs", type=int, default=4, help="run so many tests of these suites at once (default: 4)")
    arguments = parser.parse_args()
    if unknown := set(arguments.suites) - set(names):
        parser.error(f"there is no suite {', '.join(unknown)}")
    is_selected = arguments.run or arguments.part != WHOLE
    if is_selected and set(arguments.suites) - set(SELECTABLE_SUITES):
        parser.error(f"{'--run' if arguments.run else '--part'} applies only to {selectable}")
    BUILT.mkdir(parents=True, exist_ok=True)
    is_unknown, count = False, 0
    for suite in arguments.suites or (["etcd-common", "etcd-e2e"] if is_selected else names):
        logs, log = (BUILT / f"{suite}.{arguments.system}.{ending}" for ending in ("nodes", "log"))
        log.unlink(missing_ok=True)
        started, killed = time.monotonic(), 0
        if suite in STARTING_SUITES:
            outcome = STARTING_SUITES[suite](arguments, logs)
        else:
            with (
                EtcdCluster(arguments.system, logs) as cluster,
                LeaderKiller(cluster, 0 if suite in KILL_THEMSELVES else arguments.kill) as killer,
            ):
                outcome = SUITES[suite](cluster, log)
            killed = killer.killed
        is_unknown |= report(suite, outcome, time.monotonic() - started, killed)
        count += len(outcome.passed) + len(outcome.failed) + len(outcome.skipped)
    sys.exit(is_unknown if count else "suites: no test has run")


if __name__ == "__main__":
    main()
