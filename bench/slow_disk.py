# SPDX-License-Identifier: Apache-2.0
#
# A directory with slow syncs, for any program: a FUSE file system (drivers/slow_disk.cc, which also names its limits).
# It needs /dev/fuse, and Debian's libfuse3-dev and fuse3.
import contextlib
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parent.parent
SOURCE = ROOT / "bench/drivers/slow_disk.cc"
PROGRAM = ROOT / "build/bench/slow_disk"


def build() -> None:
    if not PROGRAM.exists() or PROGRAM.stat().st_mtime < SOURCE.stat().st_mtime:
        PROGRAM.parent.mkdir(parents=True, exist_ok=True)
        flags = ["-std=c++23", "-O2", "-pthread", "-DFUSE_USE_VERSION=312"]
        subprocess.run(["g++", *flags, "-o", PROGRAM, SOURCE, "-lfuse3"], check=True)


@contextlib.contextmanager
def slow_disk(place: pathlib.Path, sync_ms: float) -> Iterator[pathlib.Path]:
    """Yields an empty directory below `place`, in which each sync takes `sync_ms` longer. Removes it afterwards."""
    build()
    place.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="slow_disk", dir=place.resolve()) as both:
        backing, mount = pathlib.Path(both, "backing"), pathlib.Path(both, "mount")
        backing.mkdir()
        mount.mkdir()
        # It unmounts when its input ends, so also if this process is killed. Its own session keeps Ctrl-C from it.
        with subprocess.Popen([PROGRAM, backing, mount, str(sync_ms)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              start_new_session=True) as server:
            try:
                if not (server.stdout and server.stdout.readline()):
                    raise RuntimeError(f"cannot mount a FUSE file system at {mount}")
                yield mount
            finally:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    server.communicate(timeout=10)
                if server.returncode != 0:
                    server.kill()
                    subprocess.run(["fusermount3", "-u", "-z", "-q", mount], check=False)
