# SPDX-License-Identifier: Apache-2.0
#
# What happens to the nodes.
import pathlib
import random
import shutil
import time
from dataclasses import dataclass

from careless_ledger import Copy, Ledger
from careless_site import ELECTION_MS, Failure, Site
from harness.nodes import Node, Server

PAUSE = 2.5  # of a node; longer than a client waits for one answer
FORMING_TIME = 1.5 + 4 * ELECTION_MS / 1000  # in which empty nodes can found a group
IDLE_TIME = 4 * ELECTION_MS / 1000  # in which a group without writes stops its heartbeats
TWIN_PORT = 7105
SPELLINGS = ("127.0.0.1", "localhost")


@dataclass
class Directory:
    path: pathlib.Path
    copies: dict[str, Copy]


class Mishaps:
    def __init__(self, site: Site, ledger: Ledger, dice: random.Random):
        self.site, self.ledger, self.dice = site, ledger, dice
        self.old_copies: dict[str, Directory] = {}
        self.unmounted: dict[str, Directory] = {}
        self.had_fault = False  # before the present mishap

    def strike(self) -> None:
        node = self.dice.choice(self.site.nodes)
        weights = {self.dies: 5, self.hangs: 1, self.pauses: 1, self.is_cut_off: 2, self.loses_its_disk: 5,
                   self.restarts: 3, self.gets_its_old_disk: 6 if node.name in self.old_copies else 0,
                   self.outlives_a_power_failure: 5, self.misses_its_volume: 4, self.is_idle_and_restarts: 2,
                   self.gets_its_volume_back: 12 if node.name in self.unmounted else 0,
                   self.gets_a_twin: 2 * (self.site.way == "initial_cluster" and node in self.site.nodes[:3]),
                   self.gets_other_settings: 2 * (self.site.way == "initial_cluster" and not self.site.has_tls),
                   self.gets_another_address: 2 * (self.site.way != "etcd" and not self.site.has_tls)}  # fmt: skip
        what = self.dice.choices(list(weights), list(weights.values()))[0]
        self.site.tell(f"{node.name} {what.__name__.replace('_', ' ')}")
        self.site.counted.append(f"mishap:{what.__name__}")
        self.had_fault = self.ledger.has_fault
        self.ledger.note_fault()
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
        copies = None if node.name in self.old_copies else self.ledger.copies_at(node)
        self.site.kill(node)
        if copies is not None:
            path = shutil.copytree(node.data, self.site.place / f"{node.name}.old")
            self.old_copies[node.name] = Directory(path, copies)
        self.site.start(node)

    def is_idle_and_restarts(self, node: Server) -> None:
        self.ledger.idle_until = time.monotonic() + IDLE_TIME * 2
        time.sleep(IDLE_TIME)
        self.gets_its_old_disk(node) if node.name in self.old_copies else self.restarts(node)

    def misses_its_volume(self, node: Server) -> None:
        """Half of the time, the others then acknowledge writes with the new directory, and one of them is away when
        the volume returns."""
        if node.name in self.unmounted or (copies := self.ledger.copies_at(node)) is None:
            return
        self.site.kill(node)
        path = shutil.copytree(node.data, self.site.place / f"{node.name}.volume")
        self.unmounted[node.name] = Directory(path, copies)
        self.change_disk(node, None)
        self.site.start(node)
        if self.dice.random() < 0.5:
            return
        lagging, other = self.dice.sample([one for one in self.site.nodes[:3] if one is not node], 2)
        time.sleep(FORMING_TIME)
        self.site.tell(f"{lagging.name} stops; then {other.name} does, and {node.name} gets its volume back")
        self.site.kill(lagging)
        time.sleep(IDLE_TIME)
        self.site.kill(other)
        self.gets_its_volume_back(node)
        self.site.start(lagging)
        time.sleep(FORMING_TIME)

    def gets_its_volume_back(self, node: Server) -> None:
        volume = self.unmounted.pop(node.name)
        self.change_disk(node, volume.path)
        shutil.rmtree(volume.path)
        self.ledger.note_return(volume.copies, False, self.had_fault)
        self.site.start(node)

    def gets_a_twin(self, node: Server) -> None:
        """A second machine runs with the settings of the node, while the node is there or away."""
        if self.dice.random() < 0.5:
            self.site.kill(node)
        twin = Node(node.name, TWIN_PORT, self.site.place / "twin", node.flags)
        twin.data.parent.mkdir(exist_ok=True)
        if any(account.lost_disks for account in self.ledger.accounts.values()):
            self.ledger.note_rival("kv")  # with another empty node, it is a majority of the first members
        twin.start()
        time.sleep(FORMING_TIME)
        rows = self.site.look("--hosts", twin.address, "status", "kv").get("members", [])
        twin.kill()
        if "this node joins the cluster" in twin.log() and not self.ledger.accounts["kv"].may_have_rival:
            raise Failure(f"the twin of {node.name} has joined: {rows}")
        shutil.rmtree(twin.data.parent)

    def gets_other_settings(self, node: Server) -> None:
        """Its list of the first members spells the addresses differently, from the next start on."""
        one, other = self.dice.sample(SPELLINGS, 2)
        node.flags = [flag.replace(one, other) if "initial_cluster" in str(flag) else flag for flag in node.flags]

    def gets_another_address(self, node: Server) -> None:
        group = self.dice.choice(self.site.groups)
        for peer in self.site.members(group):
            if self.site.node_at(peer) is node:
                self.site.run("replace", group, peer, f"{node.name}@{self.dice.choice(SPELLINGS)}:{node.port}")

    def loses_its_disk(self, node: Server) -> None:
        self.change_disk(node, None)
        if self.dice.random() < 0.8:
            self.site.start(node)

    def gets_its_old_disk(self, node: Server) -> None:
        old = self.old_copies[node.name]
        self.change_disk(node, old.path)
        self.ledger.note_return(old.copies, True, self.had_fault)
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
