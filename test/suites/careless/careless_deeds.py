# SPDX-License-Identifier: Apache-2.0
#
# What the operator does. The operator does not look at the state, so many arguments are stale. Commands also get empty
# or swapped arguments, are repeated or interrupted, and run two at a time.
import itertools
import pathlib
import random
import re
import time
from collections.abc import Callable

from careless_cure import check_health
from careless_ledger import Ledger
from careless_mishaps import Mishaps
from careless_site import Failure, Json, Ran, Site
from harness.nodes import Server
from harness.programs import BIN, need

Words = list[str]

OF_CLIENTS = {"put", "get", "del", "cas", "txn", "scan", "count", "bench", "watch", "session", "lock", "elect"}
# The number is the weight. Operator has a method for each.
ADMINISTRATIVE = {
    "add": 5, "backup": 7, "certs": 1, "create": 3, "delete-copy": 6, "demote": 2, "destroy": 4, "groups": 1,
    "health": 1, "log": 1, "members": 1, "prioritize": 2, "promote": 2, "recover": 6, "remove": 5, "replace": 10,
    "restore": 3, "role": 1, "set-members": 4, "snapshot": 2, "spares": 1, "status": 1, "store": 1, "top": 1,
    "transfer": 2, "upgrade": 1, "why": 1,
}  # fmt: skip
SLIPS = {"none": 4, "empty": 2, "swapped": 1, "repeated": 3, "interrupted": 2, "beside": 3}
REPEATABLE = {"add", "delete-copy", "demote", "destroy", "prioritize", "promote", "remove", "replace", "set-members",
              "upgrade"}


def check_help() -> None:
    listed = need([BIN / "zraft", "--help"]).split("Subcommands:")[1].split("Exit status:")[0]
    if strangers := set(re.findall(r"(?m)^  (\S+)", listed)) ^ (OF_CLIENTS | set(ADMINISTRATIVE)):
        raise SystemExit(f"careless: these commands are only in `zraft --help`, or only here: {sorted(strangers)}")


class Operator:
    def __init__(self, site: Site, ledger: Ledger, dice: random.Random):
        self.site, self.ledger, self.dice = site, ledger, dice
        self.numbers = itertools.count()
        self.mishaps = Mishaps(site, ledger, dice)
        self.last_backups: dict[str, str] = {}  # the newest file of `backup DIR`, by the id of its group

    def settle_in(self) -> None:
        """Half of the sites have a learner and priorities, and a backup service that has run."""
        if self.site.way == "etcd" or self.dice.random() < 0.5:
            return
        for group in self.site.groups:
            self.site.must("add", group, self.site.nodes[3].peer, "--learner")
            self.site.must("prioritize", group, self.node().peer, "0")
        self.perform([], [("backup", ["backups", "--keep", "1"])])

    def step(self) -> None:
        if self.dice.random() < 0.4 and not self.ledger.has_fault:
            self.deed(self.dice.choice(["add", "remove", "replace", "replace"]), "repeated")  # a playbook runs twice
        if self.dice.random() < 0.4:
            self.mishaps.strike()
            # The reflexes of a tired operator, and the backup service.
            if self.dice.random() < 0.6:
                self.deed(self.dice.choice(["backup", "backup", "delete-copy", "recover", "replace"]))
        else:
            self.deed()
        if self.dice.random() < 0.3 and self.site.look("health").get("healthy"):
            check_health(self.site, self.ledger)

    def node(self) -> Server:
        return self.dice.choice(self.site.nodes)

    def maybe(self, *words: str, chance: float = 0.5) -> Words:
        return list(words) if self.dice.random() < chance else []

    def draw(self, name: str = "") -> tuple[str, Words]:
        name = name or self.dice.choices(list(ADMINISTRATIVE), list(ADMINISTRATIVE.values()))[0]
        group, peer, other = self.dice.choice(self.site.groups), self.node().peer, self.node().peer
        if self.site.has_roles and self.dice.random() < 0.25:
            group = "_roles"
        some = [node.peer for node in self.dice.sample(self.site.nodes, self.dice.randint(1, len(self.site.nodes)))]
        forms: dict[str, Callable[[], Words]] = {
            "add": lambda: [group, peer, *self.maybe("--learner", chance=0.3)],
            "backup": lambda: self.backup(group),
            "certs": lambda: ["create", "certs", peer],
            "create": lambda: [group, *some, *self.maybe("--if-needed")],
            "delete-copy": lambda: [group, peer, *self.maybe("--force", chance=0.05)],
            "destroy": lambda: [group, *self.maybe(peer, chance=0.6), *self.maybe("--force", chance=0.05)],
            "groups": list,
            "log": lambda: ["verify", self.site.directory_of(self.node())],
            "prioritize": lambda: [group, peer, str(self.dice.randint(0, 2))],
            "recover": lambda: [group, "--data", self.stopped_directory(), *self.maybe("--apply", chance=0.9),
                                *self.maybe("--force", chance=0.05)],
            "replace": lambda: [group, peer, self.dice.choice([peer, peer, other]), *self.maybe("--if-needed")],
            "restore": lambda: [self.any_backup(), "--group", group, *some, *self.maybe("--if-needed")],
            "role": lambda: ["remove", "client"],
            "set-members": lambda: [group, "--old", ",".join(self.site.first_peers()), "--new", ",".join(some)],
            "snapshot": lambda: ["take", group, *self.maybe(peer)],
            "spares": lambda: self.maybe(self.dice.choice(["pause", "resume"])),
            "store": lambda: [group, "--quota", "1G"],
            "top": lambda: [group, "--once"],
        }
        takes_peer = name in ("demote", "promote", "remove", "transfer")
        words = forms[name]() if name in forms else [group, peer] if takes_peer else [group]
        if name in ("delete-copy", "destroy", "remove", "replace", "set-members"):
            words += self.maybe("--dry-run", chance=0.1)
        return name, words

    def stopped_directory(self) -> str:
        """The operator stops the node, as the manual says."""
        node = self.node()
        self.ledger.note_fault()
        self.site.tell(f"{node.name} is stopped")
        self.site.kill(node)
        return self.site.directory_of(node)

    def backup(self, group: str) -> Words:
        if self.dice.random() < 0.5:
            return ["backups", "--keep", "1"]
        offline = ["--data", self.stopped_directory()] if self.dice.random() < 0.25 else []
        return [group, f"{group}-{next(self.numbers)}.bak", *offline]

    def any_backup(self) -> str:
        return str(self.dice.choice(sorted(self.site.backups()) or [pathlib.Path("none.bak")]))

    def deed(self, name: str = "", slip: str = "") -> None:
        name, words = self.draw(name)
        hosts = self.maybe("--hosts", self.node().address, chance=0.3)
        slip = slip or self.dice.choices(list(SLIPS), list(SLIPS.values()))[0]
        values = [at for at, word in enumerate(words) if not word.startswith("--")]
        if slip == "empty" and values:
            words[self.dice.choice(values)] = ""
        if slip == "swapped" and len(values) > 1:
            one, other = self.dice.sample(values, 2)
            words[one], words[other] = words[other], words[one]
        commands = [(name, words)]
        if slip == "beside":
            is_playbook = self.dice.random() < 0.6
            commands.append((name, self.at_another_node(words)) if is_playbook else self.draw())
        is_calm = self.site.is_whole() and not self.ledger.has_fault and not hosts
        before = self.site.members(words[0]) if name in ("add", "replace") and words[0] in self.site.groups else {}
        ran = self.perform(hosts, commands, self.dice.uniform(0.005, 0.15) if slip == "interrupted" else 0)
        if "" in words and ran.code != 2:
            raise Failure("an empty argument was not refused as invalid")
        if slip in ("repeated", "interrupted"):
            was_done, ran = ran.code == 0, self.perform(hosts, commands)
            if was_done and ran.code == 5 and is_calm and name in REPEATABLE and "--force" not in words:
                raise Failure("a command that has succeeded is refused the second time")
        if before and ran.code == 0 and slip != "beside" and "--dry-run" not in words:
            self.check_kinds(name, words, before, is_calm)
        self.ledger.note_members()

    def at_another_node(self, words: Words) -> Words:
        other = self.node().peer
        if "--data" in words:
            at = words.index("--data") + 1
            return [*words[:at], self.stopped_directory(), *words[at + 1 :]]
        return [other if "@" in word and "," not in word else word for word in words]

    def check_kinds(self, name: str, words: Words, before: dict[str, Json], is_calm: bool) -> None:
        """After `add` or `replace` has succeeded."""
        peers, now = [word for word in words if "@" in word], self.site.members(words[0])
        old, new = before.get(peers[0]), now.get(peers[-1])
        if old is None or new is None or (peers[-1] != peers[0] and peers[-1] in before):
            return
        self.site.counted.append("checked:kinds")
        votes = [member["member"] != "learner" for member in (old, new)]
        if (votes[0] != votes[1] and (name == "replace" or votes[0])) or old["priority"] != new["priority"]:
            raise Failure(f"{name} has made {new} of {old}")
        has_worked = is_calm and old["role"] in ("leader", "follower", "learner")
        if "--if-needed" in words and has_worked and old["peer"] == new["peer"] and old["id"] != new["id"]:
            raise Failure("--if-needed has rebuilt a working member")

    def perform(self, hosts: Words, commands: list[tuple[str, Words]], life: float = 0) -> Ran:
        """Returns how the first command has ended. `life`: it is killed after this time."""
        for name, words in commands:
            self.expect_losses(name, words)
        expected = {group: self.ledger.expected(group) for group in self.site.groups}
        before = self.site.backups()
        lines = [[*hosts, name, *words] for name, words in commands]
        children = [self.site.launch(line) for line in lines]
        if life:
            time.sleep(life)
            children[0].kill()
        ended = [self.site.finish(child, line) for child, line in zip(children, lines)]
        for (name, words), ran in zip(commands, ended):
            self.site.counted.append(f"{name}:{'done' if ran.code == 0 else 'not'}")
            if name == "recover" and "--apply" in words and (ran.code == 0 or life):
                self.check_recovery(hosts, words, ran)
            if name == "destroy" and ran.code == 0 and len(commands) == 1:
                self.check_destruction(words)
        for file in sorted(self.site.backups() - before):
            self.check_backup(file, expected)
        for file in self.last_backups.values():
            if not pathlib.Path(file).exists():
                raise Failure(f"--keep has deleted {file}, the last backup of its group")
        return ended[0]

    def expect_losses(self, name: str, words: Words) -> None:
        if "" in words or "--dry-run" in words:
            return
        if "_roles" in words and (name in ("create", "restore") or (name == "destroy" and "@" not in "".join(words))):
            self.site.guarded.clear()
        if "--force" in words or (name == "destroy" and not any("@" in word for word in words)):
            self.ledger.excuse(words[0], f"{name} on purpose")
        for word in words if name in ("create", "restore") else []:
            self.ledger.note_rival(word)

    def check_destruction(self, words: Words) -> None:
        account = self.ledger.accounts.get(words[0])
        if account is None or "--dry-run" in words or any("@" in word for word in words) or self.ledger.has_fault:
            return
        if any(row["role"] == "leader" and row["group_id"] == account.id for row in self.site.rows(words[0])):
            raise Failure("destroy has succeeded, but the group has a leader")

    def check_recovery(self, hosts: Words, words: Words, ran: Ran) -> None:
        """A leader that answers would have refused it, so its writes count."""
        account = self.ledger.accounts.get(words[0])
        if account is None or "--force" in words:
            return
        leaders = [row for row in self.site.rows(words[0]) if row["role"] == "leader" and row["group_id"] == account.id]
        others = [node for node in self.site.nodes if self.site.directory_of(node) not in words]
        if ran.code == 0 and not hosts and any(node.name in self.site.frozen - self.site.cut for node in others):
            raise Failure("recover has taken a suspended node for lost")
        if not leaders or any(node.name in self.site.down | self.site.cut for node in others) or account.lost_disks:
            self.ledger.excuse(words[0], "a recovery that nobody could object to")
        elif ran.code == 0:
            self.ledger.note_rival(words[0])

    def check_backup(self, file: pathlib.Path, expected: dict[str, set[str]]) -> None:
        site, about = self.site, self.site.look("backup", "inspect", str(file))
        if "group" not in about:
            return  # another command has deleted it
        if file.parent.name == "backups":
            self.last_backups[about["group_id"]] = str(file)
        if site.has_users and not site.has_roles:
            return  # only a user could read the copy
        there = ["--hosts", site.scratch.address]
        site.must(*there, "restore", str(file), "--group", "copy", site.scratch.peer)
        found = self.ledger.keys_at("copy", site.scratch)
        site.must(*there, "destroy", "copy")
        if found is None:
            raise Failure(f"the restored {file} cannot be read")
        account = self.ledger.accounts.get(about["group"])
        if account is not None and account.id == about["group_id"] and not about.get("unconfirmed"):
            self.ledger.check(about["group"], expected[about["group"]], found, "the backup")
