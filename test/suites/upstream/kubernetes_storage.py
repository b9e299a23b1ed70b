# SPDX-License-Identifier: Apache-2.0
#
# The tests of the storage layer of Kubernetes, unchanged. Where one asks for an embedded etcd, it gets three new nodes
# (storage/three_nodes.go), and its client uses all of them. Each test is a process with a network of its own, so a
# panic ends only that test, and several run at once.
import concurrent.futures
import os
import pathlib
import re
import shutil
import sys
import tempfile

from harness.programs import BUILT, go_source, link_etcd, need

from .end_to_end import Verdict, run_alone

MODULE, VERSION = "k8s.io/apiserver", "v0.37.3"
PLACE = BUILT / f"storage-{VERSION}"
STORAGE = PLACE / "apiserver/pkg/storage"
THREE_NODES = pathlib.Path(__file__).resolve().parent / "storage/three_nodes.go"
LONGEST = 600  # seconds for a test

# In RunEtcd: the start of the embedded server, and its addresses.
REPLACED = {
    r"(?s)e, err := embed\.StartEtcd\(.*?\n\t}\(\)\n": "endpoints := startThreeNodes(t, cfg)\n",
    r"e\.Server\.Cluster\(\)\.ClientURLs\(\)": "endpoints",
}
# Tests that pass only after another one in their process, which has asked a server whether it reports progress.
AFTER = {"TestWatchListIsSynchronisedWhenNoEventsFromStoreReceived": "TestInitialEventsEndBookmark"}


def fetch() -> None:
    """Copies the module, and replaces its embedded server."""
    shutil.rmtree(PLACE, ignore_errors=True)
    shutil.copytree(go_source(PLACE, f"{MODULE}@{VERSION}"), PLACE / "apiserver", copy_function=shutil.copyfile)
    for directory, _, _ in os.walk(PLACE):
        os.chmod(directory, 0o755)  # Those of Go's cache are read-only.
    starter = STORAGE / "etcd3/testserver/test_server.go"
    text = starter.read_text()
    for old, new in REPLACED.items():
        text, count = re.subn(old, new, text)
        if count != 1:
            sys.exit(f"suites: {starter} has changed: find where RunEtcd starts its server")
    starter.write_text(text)


def build(package: str) -> pathlib.Path:
    """Returns the program with the tests of this package."""
    program, copy = PLACE / f"{package}.test", STORAGE / "etcd3/testserver" / THREE_NODES.name
    if not copy.exists() or copy.read_bytes() != THREE_NODES.read_bytes():
        fetch()
        shutil.copyfile(THREE_NODES, copy)
    if not program.exists():
        need(["go", "test", "-mod=mod", "-vet=off", "-c", "-o", program, "."], cwd=STORAGE / package)
    return program


def run(
    package: str, system: str, logs: pathlib.Path, only: str | None, part: slice, jobs: int
) -> dict[str, Verdict]:
    """Runs a part of the tests in a package of pkg/storage. `only` is a pattern of `go test -run`."""
    program = build(package)
    if not only:
        shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(exist_ok=True)
    pattern, slash, subtests = (only or ".").partition("/")
    tests = [word for word in need([program, "-test.list", pattern]).split() if word.startswith("Test")][part]

    def run_one(test: str) -> Verdict:
        command = [program, "-test.run", f"^({AFTER.get(test, test)}|{test})${slash}{subtests}"]
        command += [f"-test.timeout={LONGEST}s"]
        with tempfile.TemporaryDirectory() as scratch:
            environment = {"TMPDIR": scratch, "ETCD_PROGRAM": str(link_etcd(pathlib.Path(scratch), system))}
            return run_alone(test, command, STORAGE / package, environment, logs / f"{test}.log")

    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        return dict(zip(tests, pool.map(run_one, tests)))
