# SPDX-License-Identifier: Apache-2.0
#
# Does what `zraft health` advises, without a thought, and checks what it calls healthy.
import contextlib
import re
import shlex
import time

from careless_ledger import NO_ANSWER, Ledger
from careless_site import Failure, Json, Site
from harness import wait

PATIENCE = 60
LOOK_PAUSE = 0.2


def check_health(site: Site, ledger: Ledger) -> None:
    """Requires: health has just succeeded, and no command runs."""
    for group in site.groups:
        if complaint := complaint_about(site, ledger, group):
            # The state may have changed by itself, as when a node learns that it was removed.
            site.tell(f"({complaint})")
            if site.look("health").get("healthy") and complaint_about(site, ledger, group) == complaint:
                raise Failure(f"health says healthy, but {complaint}")


def complaint_about(site: Site, ledger: Ledger, group: str) -> str:
    rows = site.rows(group)
    leaders = [row for row in rows if row["role"] == "leader"]
    if all(row["role"] == "removed" for row in rows):
        return ""
    if len({row["group_id"] for row in leaders}) > 1:
        return f"{group} has two leaders"
    members = site.members(group)
    if len({peer.split("@")[0] for peer in members}) < len(members):
        return f"{group} lists a node twice: {sorted(members)}"
    for member in members.values():
        if member["member"] == "voter" and member["role"] not in ("leader", "follower", "learner", "candidate"):
            return f"the voter {member['peer']} of {group} is {member['role']}"
    nodes = [node for row in leaders if (node := site.node_at(row["peer"]))]
    return "" if any(ledger.write(group, node) for node in nodes * 3) else f"a write to {group} fails"


def choose_group(site: Site, ledger: Ledger, problem: Json) -> bool:
    """Of two groups with one name, the operator keeps the one that was there before."""
    account = ledger.accounts.get(problem["group"])
    if "two different groups" not in problem["text"]:
        return False
    if account is not None and not account.may_have_rival:
        raise Failure(f"{problem['group']} is split without a cause")
    rows = [row for row in site.rows(problem["group"]) if row["role"] != "removed"]
    ids = sorted({row["group_id"] for row in rows})
    if account is not None and account.id not in ids:
        ledger.excuse(problem["group"], "the operator chooses one of two new groups")
    kept = account.id if account is not None and account.id in ids else ids[0] if ids else ""
    site.counted.append("choices")
    for command in re.findall(r"zraft (--hosts \S+ destroy \S+ --id (\d+))", problem["text"]):
        if command[1] != kept:
            site.run(*shlex.split(command[0]))
    for row in rows if site.way == "etcd" else []:
        if row["group_id"] != kept and (node := site.node_at(row["peer"])):
            site.rejoin(node)
    return True


def make_roles_anew(site: Site, client: str) -> bool:
    if not site.is_whole():
        for node in site.nodes:
            site.start(node)
    elif all(row["role"] == "removed" for row in site.rows("_roles")):
        site.guarded.clear()
        site.run("destroy", "_roles", "--if-needed", client=client)
        site.run("role", "set", "root", "admin", client=client)
    return False


def follow(site: Site, ledger: Ledger, problem: Json) -> bool:
    """Returns false if there is nothing to do."""
    action, command, node = problem["action"], problem["command"], site.node_at(problem["node"])
    if action == "decide" and node is not None and "has a newer copy than" in problem["text"]:
        # The ledger has excused that recovery, or finds the loss.
        site.counted.append("given_up")
        site.rejoin(node) if site.way == "etcd" else site.run("delete-copy", problem["group"], node.peer, "--force")
        return True
    if action == "decide" and node is not None and "finds no copy of the group _roles" in problem["text"]:
        return make_roles_anew(site, node.name)
    if action == "decide" and "an operator has deleted its copies" in problem["text"]:
        action = "run_stopped" if command[0] == "zraft" else "restart_with"  # the operator wants the group back
    if action == "decide":
        return choose_group(site, ledger, problem)
    if action == "wait":
        return False
    site.tell(f"health: {problem['text']}")
    site.counted.append(f"advice:{action}")
    if "--force" in command:
        raise Failure("health advises --force")
    if action == "run" and command[0] == "etcdctl":
        with contextlib.suppress(*NO_ANSWER):
            member = next(one for one in site.nodes if one.etcd == command[2])
            site.post(member, "cluster/member/add", {"peerURLs": command[-1].split("=")[1].split(",")}, 3)
    elif action == "run":
        site.run(*command[1:])
    elif node is None:
        return False
    elif action == "start":
        site.start(node)
    else:
        if account := ledger.accounts.get(problem["group"]):
            if not account.lost_disks and not account.may_have_rival:
                raise Failure(f"commands without --force have cost {problem['group']} its majority")
            account.id = ""
        site.kill(node)
        if action == "run_stopped":
            site.run(*(site.directory_of(node) if word == "DIR" else word for word in command[1:]))
        site.start(node, *(command if action == "restart_with" else []))
    return True


def has_vanished(site: Site, group: str) -> bool:
    """A node that answers too late may have it."""
    rows = site.look("status", group).get("members", [])
    is_silent = any(row["role"] == "unreachable" and site.node_at(row["peer"]) for row in rows)
    return not is_silent and all(row["role"] == "removed" for row in rows if row.get("backend"))


def make_missing_groups(site: Site, ledger: Ledger) -> bool:
    """Health cannot know of a group that is gone altogether."""
    missing = [group for group in site.groups if has_vanished(site, group)]
    for group in missing if site.way != "etcd" else []:
        ledger.check(group, ledger.expected(group), set(), "the vanished group")
        ledger.note_rival(group)
        site.run("destroy", group, "--if-needed")
        site.run("create", group, *site.first_peers(), "--if-needed")
    return bool(missing)


def cure(site: Site, ledger: Ledger) -> None:
    deadline = time.monotonic() + PATIENCE
    while True:
        site.check_processes()
        problems = site.look("health")["problems"]
        if time.monotonic() > deadline:
            raise Failure(f"the advice does not end in health: {problems}")
        if any(follow(site, ledger, problem) for problem in problems):
            continue
        is_quiet = all(not one["group"] or re.search("it waits to join|only the copy", one["text"]) for one in problems)
        if is_quiet and not site.is_whole():
            # Such as the node of a learner.
            for node in site.nodes:
                site.start(node)
        elif is_quiet and not make_missing_groups(site, ledger) and not problems:
            break
        time.sleep(LOOK_PAUSE)
    check_health(site, ledger)
    for group in site.groups:
        expected = ledger.expected(group)
        leader, found = wait.until(f"{group} can be read", lambda: read_at_leader(site, ledger, group))  # noqa: B023
        ledger.check(group, expected, found, "the healthy group")
        voters = sum(one["member"] == "voter" for one in site.members(group).values())
        ledger.begin_again(group, leader["group_id"], voters)
    site.tell("healthy")


def read_at_leader(site: Site, ledger: Ledger, group: str) -> tuple[Json, set[str]] | None:
    for row in site.rows(group):
        node = site.node_at(row["peer"])
        if node is not None and row["role"] == "leader" and (keys := ledger.keys_at(group, node)) is not None:
            return row, keys
    return None
