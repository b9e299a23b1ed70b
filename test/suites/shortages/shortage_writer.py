# SPDX-License-Identifier: Apache-2.0
#
# A client that keeps adding keys through etcd's API. Like a real one, it turns to the next node when a node fails.
import itertools
import threading
import time

from harness import wait
from harness.etcd_json import encoded
from shortage_site import Json, Site, request

PAUSE = 0.1
PATIENCE = 4  # seconds; longer than a node tries to make room before it refuses a write


class Writer:
    def __init__(self, site: Site):
        self.site = site
        self.shape = (1, 100, 1000)  # of a write: its puts, and the size of each key and value
        self.is_hurried = False  # it makes no pause after a success
        self.error = ""  # of the last failure
        self.attempts = 0
        self.last = (False, time.monotonic())
        self.numbers = itertools.count()
        threading.Thread(target=self.run, daemon=True).start()

    def streak(self) -> tuple[bool, float]:
        """Whether the last write has succeeded, and since when all have fared like it."""
        return self.last

    def await_attempt(self) -> None:
        """Waits for the end of a write that begins after this call."""
        wanted = self.attempts + 2
        wait.until("the client writes", lambda: self.attempts >= wanted)

    def next_write(self) -> Json:
        puts, key_bytes, value_bytes = self.shape
        value = encoded("v" * value_bytes)
        keys = (encoded(f"key/{next(self.numbers)}/".ljust(key_bytes, "k")) for _ in range(puts))
        return {"success": [{"request_put": {"key": key, "value": value}} for key in keys]}

    def run(self) -> None:
        nodes = itertools.cycle(self.site.nodes)
        node = next(nodes)
        while True:
            status, text = request(node.etcd, "/v3/kv/txn", self.next_write(), PATIENCE)
            if (status == 200) != self.last[0]:
                self.last = (status == 200, time.monotonic())
            if status != 200:
                self.error = f"{node.name}: {text[:100]}"
                node = next(nodes)
            self.attempts += 1
            if status != 200 or not self.is_hurried:
                time.sleep(PAUSE)  # the pace of the client, and no wait for an event
