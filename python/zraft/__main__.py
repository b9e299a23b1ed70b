# SPDX-License-Identifier: Apache-2.0
#
# The command `zraft`, and `python -m zraft`: runs the command line that the package contains.
import os
import pathlib
import signal
import sys


def main() -> None:
    program = pathlib.Path(__file__).with_name("zraft")
    if not program.exists():
        sys.exit("zraft: this package was built without the command line; install libcli11-dev and libzstd-dev, and "
                 "then the package again")
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and the program would inherit that
        signal.signal(ignored, signal.SIG_DFL)
    os.execv(program, ["zraft", *sys.argv[1:]])


if __name__ == "__main__":
    main()
