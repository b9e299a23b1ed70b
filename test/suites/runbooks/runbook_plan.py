# SPDX-License-Identifier: Apache-2.0
#
# Draws the steps of a runbook from a seed (runbooks.py). A model of the cluster admits only steps whose outcome on etcd
# does not depend on timing. Each step names a method of runbook_steps.Operator, and has its arguments.
import dataclasses
import random
from typing import Any

Step = dict[str, Any]
Flags = dict[str, object]

QUOTA = "quota-backend-bytes"
SMALL_QUOTA = 1 << 20  # the one that gets filled
LARGE_QUOTAS = (8 << 20, 0, None)  # None removes a flag
STRICT = "strict-reconfig-check"
MEMBERS_MAX = 4
ENDS = ("stop", "kill")
# etcd compacts for the first time after five minutes, so no retention has an effect during a run.
RETENTIONS = ((None, None), (None, 0), ("periodic", "1h"), ("revision", 3))


def quorum(voters: int) -> int:
    return voters // 2 + 1


@dataclasses.dataclass
class Member:
    is_learner: bool = False
    runs: bool = True
    has_run: bool = True


class Planner:
    """Each method in WEIGHTS returns a step and changes the model, or returns None if the step is not possible now."""

    def __init__(self, seed: int):
        self.draw = random.Random(seed)
        self.names = (f"n{number}" for number in range(1, 100))
        self.members: dict[str, Member] = {}
        self.ballast = "none"  # "alarm": it has filled the quota; "fits": the quota was raised afterwards
        self.saved: tuple[str, object] | None = None  # ballast and quota of the snapshot
        self.founders: list[str] = []  # those whose --initial- flags are still true, if no member has left or moved
        self.is_swapped = False
        self.has_refused_entry = False  # The log has a change that was refused because of another member.
        self.has_quota = self.draw.random() < 0.5
        # etcd checks this limit when it applies an entry, so members that replay the log need the old value.
        self.flags: Flags = {"max-learners": self.draw.choice((None, None, 2))}

    def running(self) -> list[str]:
        return [name for name, member in self.members.items() if member.runs]

    def voters(self) -> list[str]:
        return [name for name, member in self.members.items() if not member.is_learner]

    def learners(self) -> list[str]:
        return [name for name, member in self.members.items() if member.is_learner]

    def serving(self, but: str = "") -> list[str]:
        return [name for name in self.voters() if self.members[name].runs and name != but]

    def via(self, but: str = "") -> str:
        return self.draw.choice(self.serving(but))

    def is_whole(self) -> bool:
        return len(self.serving()) == len(self.members)

    def may_add(self) -> bool:
        return len(self.voters()) == 1 or len(self.serving()) >= quorum(len(self.voters()) + 1)

    def has_room_for_learner(self) -> bool:
        return len(self.learners()) < (2 if self.flags["max-learners"] else 1)

    def may_stop(self, name: str) -> bool:
        return len(self.serving(name)) >= quorum(len(self.voters()))

    def may_remove(self, name: str) -> bool:
        return len(self.serving(name)) >= quorum(len(set(self.voters()) - {name}))

    def change_flags(self, **fixed: object) -> Flags:
        choose = self.draw.choice
        mode, retention = choose(RETENTIONS)
        # A new etcd that replayed old ballast from the log would raise the alarm, so it must get a snapshot.
        entries = 10 if self.has_quota else choose((None, 10))
        self.flags |= {"auto-compaction-mode": mode, "auto-compaction-retention": retention}
        self.flags |= {"snapshot-count": entries, "snapshot-catchup-entries": entries}
        self.flags |= {STRICT: choose((None, "false")), "max-txn-ops": choose((None, 200))}
        if self.has_quota and self.ballast == "none":
            self.flags[QUOTA] = SMALL_QUOTA if self.draw.random() < 0.8 else choose(LARGE_QUOTAS)
        self.flags |= fixed
        return {name: value for name, value in self.flags.items() if value is not None}

    def form(self) -> Step:
        self.members = {next(self.names): Member() for _ in range(self.draw.choice((1, 2, 3, 3, 3)))}
        self.founders = list(self.members)
        return {"do": "form", "names": list(self.members), "flags": self.change_flags()}

    def write(self) -> Step:
        return {"do": "write", "via": self.via(), "seed": self.draw.randrange(10**6)}

    def try_swap(self) -> Step | None:
        name = self.draw.choice(self.running())
        if self.is_swapped or not self.may_stop(name):
            return None
        return {"do": "try_swap", "name": name, "end": self.draw.choice(ENDS)}

    def swap(self) -> Step:
        self.is_swapped = True
        return {"do": "swap", "end": self.draw.choice(ENDS), "together": self.draw.random() < 0.5}

    def add(self) -> Step | None:
        is_learner = self.draw.random() < 0.5
        if len(self.members) == MEMBERS_MAX or not self.may_add():
            return None
        # etcd defragments no learner, so one with ballast would raise the alarm for ever.
        if is_learner and (self.ballast != "none" or not self.has_room_for_learner()):
            return None
        keeps_quorum = is_learner or len(self.voters()) > 1
        if not keeps_quorum and self.learners():  # The new member might ask a learner that does not know it yet.
            return None
        starts = not keeps_quorum or self.draw.random() < 0.75
        name, via = next(self.names), self.via()
        self.members[name] = Member(is_learner, starts, starts)
        return {"do": "add", "name": name, "via": via, "is_learner": is_learner, "starts": starts}

    def promote(self) -> Step | None:
        for name in self.learners():
            if self.members[name].runs:
                via = self.via()
                self.members[name].is_learner = False
                return {"do": "promote", "name": name, "via": via}
        return None

    def update(self) -> Step:
        name = self.draw.choice(self.running())
        self.founders = []
        return {"do": "update", "name": name, "via": self.via(name) if self.serving(name) else name}

    def remove(self) -> Step | None:
        name = self.draw.choice(list(self.members))
        if not self.may_remove(name):
            return None
        member, self.founders = self.members.pop(name), []
        # A member that was down may know none of those who could tell it.
        return {"do": "remove", "name": name, "via": self.via(), "boots": member.runs and self.draw.random() < 0.4}

    def wipe(self) -> Step | None:
        name = self.draw.choice(self.running())
        if not self.may_stop(name) or not self.is_whole():
            return None
        # Another etcd without data would wait for a cluster of its own, or crash at some time.
        boots, self.founders = name in self.founders and self.draw.random() < 0.7, []
        return {"do": "wipe", "name": name, "via": self.via(name), "boots": boots}

    def stop(self) -> Step | None:
        name = self.draw.choice(self.running())
        if not self.may_stop(name):
            return None
        self.members[name].runs = False
        return {"do": "stop", "name": name, "end": self.draw.choice(ENDS)}

    def start(self) -> Step | None:
        for name, member in self.members.items():
            if not member.runs:
                member.runs = member.has_run = True
                return {"do": "start", "name": name}
        return None

    def restart(self) -> Step:
        change = self.draw.choice(("nothing", "name", "client URL", "initial flags"))
        name, end = self.draw.choice(self.running()), self.draw.choice(ENDS)
        if change in ("name", "initial flags") and name in self.founders:
            self.founders.remove(name)
        return {"do": "restart", "name": name, "end": end, "change": change}

    def reconfigure(self) -> Step:
        end, together = self.draw.choice(ENDS), self.draw.random() < 0.5
        return {"do": "reconfigure", "end": end, "together": together, "flags": self.change_flags()}

    def save(self) -> Step:
        self.saved = self.ballast, self.flags.get(QUOTA)
        return {"do": "save", "via": self.via()}

    def restore(self) -> Step | None:
        if self.saved is None:
            return None
        self.ballast, quota = self.saved
        self.has_refused_entry = False
        names = [*self.members, next(self.names), next(self.names)][: self.draw.choice((1, 3))]
        self.members, self.founders = {name: Member() for name in names}, list(names)
        bump, flags = self.draw.choice((0, 0, 1, 100, 10**9)), self.change_flags(**{QUOTA: quota})
        return {"do": "restore", "names": names, "bump": bump, "flags": flags, "is_full": self.ballast == "alarm"}

    def force_new_cluster(self) -> Step | None:
        if self.has_refused_entry:  # etcd replays such a change without the other members, and then accepts it.
            return None
        name = self.via()
        booting = [other for other in self.running() if other != name and self.draw.random() < 0.8]
        self.members, self.founders = {name: Member()}, []
        end, twice = self.draw.choice(ENDS), self.draw.random() < 0.3
        return {"do": "force_new_cluster", "name": name, "end": end, "twice": twice, "booting": booting}

    def compact(self) -> Step:
        return {"do": "compact", "via": self.via(), "keeps": self.draw.choice((0, 0, 1, 5, 20, -1))}

    def defragment(self) -> Step:
        return {"do": "defragment", "via": self.via()}

    def fill(self) -> Step | None:
        if self.flags.get(QUOTA) != SMALL_QUOTA or self.ballast != "none" or not self.is_whole():
            return None
        self.ballast = "alarm"
        keys, leased = self.draw.choice((1, 16, 100)), self.draw.random() < 0.5
        return {"do": "fill", "via": self.via(), "keys": keys, "leased": leased}

    def disarm(self) -> Step | None:
        return {"do": "disarm", "via": self.via()} if self.ballast == "alarm" else None

    def make_room(self) -> Step | None:
        if self.ballast == "none" or not self.is_whole():
            return None
        self.ballast = "none"
        return {"do": "make_room", "via": self.via()}

    def raise_quota(self) -> Step | None:
        if self.ballast != "alarm":
            return None
        self.ballast = "fits"
        flags = self.change_flags(**{QUOTA: self.draw.choice(LARGE_QUOTAS)})
        return {"do": "raise_quota", "via": self.via(), "flags": flags}

    def err(self) -> Step:
        """A change of the members that etcd refuses."""
        via = self.via()
        is_strict = self.flags[STRICT] is None
        mistakes = [(what, via) for what in ("add a bad URL", "promote a voter", "promote nobody", "update nobody")]
        mistakes += [("update to a taken URL", name) for name in self.members if name != via][:1]
        mistakes += [("promote too early", name) for name in self.learners() if not self.members[name].has_run] * 20
        if self.may_add():
            mistakes += [("add a taken URL", via), ("remove nobody", via)]
            mistakes += [] if self.has_room_for_learner() else [("add a learner too many", via)] * 20
        elif is_strict:
            mistakes += [("add without a quorum", via)] * 20
        if is_strict:
            mistakes += [("remove the quorum", name) for name in self.serving() if not self.may_remove(name)] * 4
        mistake, name = self.draw.choice(mistakes)
        self.has_refused_entry |= "taken URL" in mistake or "too many" in mistake
        return {"do": "err", "mistake": mistake, "name": name, "via": via}


WEIGHTS = {
    Planner.try_swap: 6,
    Planner.add: 8,
    Planner.promote: 12,
    Planner.update: 3,
    Planner.remove: 4,
    Planner.wipe: 12,
    Planner.stop: 5,
    Planner.start: 8,
    Planner.restart: 3,
    Planner.reconfigure: 2,
    Planner.save: 3,
    Planner.restore: 12,
    Planner.force_new_cluster: 2,
    Planner.compact: 3,
    Planner.defragment: 1,
    Planner.fill: 14,
    Planner.disarm: 14,
    Planner.make_room: 12,
    Planner.raise_quota: 7,
    Planner.err: 5,
}


def plan(seed: int, operations: int) -> list[Step]:
    """The start of a cluster, so many operations with a swap somewhere before the last, and writes after each."""
    planner = Planner(seed)
    steps = [planner.form(), planner.write()]
    swap_before = planner.draw.randrange(operations)
    for number in range(operations):
        if number == swap_before:
            steps += [planner.swap(), planner.write()]
        step = None
        while step is None:
            step = planner.draw.choices(list(WEIGHTS), list(WEIGHTS.values()))[0](planner)
        steps += [step, planner.write()]
    return steps
