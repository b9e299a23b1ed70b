# SPDX-License-Identifier: Apache-2.0
#
# The tests poll with a deadline, through tools/harness. No test sleeps.
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
from harness.wait import PATIENCE, PAUSE, TookTooLong, until

__all__ = ["PATIENCE", "PAUSE", "TookTooLong", "until"]
