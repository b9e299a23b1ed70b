# SPDX-License-Identifier: Apache-2.0
#
# What happens to the nodes.
from __future__ import annotations

import pathlib
import random
import shutil
import time

from careless_ledger import Ledger
from careless_site import ELECTION_MS, Failure, Site
from harness.nodes import Server

PAUSE = 2.5  # of a node; longer than a client waits for one answer
FORMING_TIME = 1.5 + 4 * ELECTION_MS / 1000  # in which empty nodes can found a group


class Mishaps:
    def __init__(self, site: Site, ledger: Ledger, dice: random.Random):
        self.site, self.ledger, self.dice = site, ledger, dice
        self.old_copies: dict[str, pathlib.Path] = {}

    def strike(self) -> None:
        node = self.dice.choice(self.site.nodes)
        weights = {self.dies: 5, self.hangs: 1, self.pauses: 1, self.is_cut_off: 2, self.loses_its_disk: 5,
                   self.restarts: 3, self.gets_its_old_disk: 6 if node.name in self.old_copies else 0,
                   self.outlives_a_power_failure: 5}  # fmt: skip
        what = self.dice.choices(list(weights), list(weights.values()))[0]
        self.site.tell(f"{node.name} {what.__name__.replace('_', ' ')}")
        self.site.counted.append(f"mishap:{what.__name__}")
        self.ledger.note_fault(what == self.gets_its_old_disk)
        what(node)

    def dies(self, node: Server) -> None:
        self.site.kill(node)

    def hangs(self, node: Server) -> None:
        self.site.freeze(node)

    def pauses(self, node: Server) -> None:
        if not self.site.is_whole():
            return
        self.site.freeze(node)
        words = ["--timeout", "30", "health"]
        health = self.site.launch(words)
        time.sleep(PAUSE)
        self.site.start(node)
        if f"{node.address} does not answer" in self.site.finish(health, words).out:
            raise Failure("health has not waited for its timeout")

    def is_cut_off(self, node: Server) -> None:
        self.site.set_cut(node, True)

    def restarts(self, node: Server) -> None:
        self.site.kill(node)
        if node.name not in self.old_copies and node.data.exists():
            self.old_copies[node.name] = shutil.copytree(node.data, self.site.place / f"{node.name}.old")
        self.site.start(node)

    def loses_its_disk(self, node: Server) -> None:
        self.change_disk(node, None)
        if self.dice.random() < 0.8:
            self.site.start(node)

    def gets_its_old_disk(self, node: Server) -> None:
        self.change_disk(node, self.old_copies[node.name])
        for group in self.site.groups:
            self.ledger.note_rival(group)
        self.site.start(node)

    def outlives_a_power_failure(self, node: Server) -> None:
        """The others may lose their disks. Either they come back first, or this node does."""
        others = [other for other in self.site.nodes if other is not node]
        loses_disks = self.dice.random() < 0.5
        for other in others:
            self.change_disk(other, None) if loses_disks else self.site.kill(other)
        self.site.kill(node)
        back = self.dice.choice([others, [node]])
        self.site.tell(f"{'the others lose their disks; ' * loses_disks}{' '.join(one.name for one in back)} start")
        for one in back:
            self.site.start(one)
        time.sleep(FORMING_TIME if loses_disks and back is others else ELECTION_MS / 1000)

    def change_disk(self, node: Server, by: pathlib.Path | None) -> None:
        self.site.kill(node)
        self.ledger.note_lost_disk(node)
        self.site.replace_disk(node, by)
