# SPDX-License-Identifier: Apache-2.0
#
# A handle for the member of one group. zraft/host/local_member.h has the exact rules.
import dataclasses
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Literal, Unpack

from ._calls import (
    Error,
    as_bytes,
    as_string,
    checked,
    milliseconds,
    options_of,
    result_of_command,
    send,
    text_of,
    wait,
)
from ._group import Group
from ._native import Member as NativeMember
from ._objects import ObjectMachine
from ._options import ChangeOptions, GroupOptions

if TYPE_CHECKING:
    from ._node import Node

State = Literal["absent", "runs", "failed", "removed", "destroyed", "stopped"]
STATES: tuple[State, ...] = ("absent", "runs", "failed", "removed", "destroyed", "stopped")


@dataclasses.dataclass(frozen=True)
class Peer:
    """A member of the group. `peer` is its "name@host:port". Only the leader knows `is_lagging`."""

    peer: str
    is_voter: bool
    note: str
    is_lagging: bool


@dataclasses.dataclass(frozen=True)
class View:
    """What the member in this process knows of its group. If it is cut off, it learns of changes late.

    state     of this member. "absent": there is none yet. "stopped": the node is closed, and no view follows
    leads     it is the leader of `term`, and has applied all commands of earlier leaders
    leader    the leader's "name@host:port", or None; `peer` is that of this member
    failure   in the state "failed": why, with the traceback if the state machine has raised an exception
    group_id  changes if the group is created again, restored or recovered
    """

    state: State
    leads: bool
    term: int
    leader: str | None
    peer: str | None
    members: tuple[Peer, ...]
    failure: Error | None = dataclasses.field(compare=False)
    program_version: int
    group_id: int


def view_of(fields: tuple[Any, ...]) -> View:
    state, leads, term, group_id, program_version, leader, own, members, code, text = fields
    peers = tuple(Peer(text_of(peer), bool(votes), text_of(note), bool(lags)) for peer, votes, note, lags in members)
    return View(STATES[state], bool(leads), term, text_of(leader) or None, text_of(own) or None, peers,
                code and Error(code, text_of(text)), program_version, group_id)


class Member(Group):
    """Writes, reads and administers one group. Get it from `Node.member` or `replicate`.

    Commands take effect in the order of the calls. A change of the group may still complete after its timeout.
    """

    _native: NativeMember

    def __init__(self, node: Node, group: str, native: NativeMember) -> None:
        self.node, self.group, self._native = node, group, native

    @property
    def view(self) -> View:
        """What this member knows of its group now."""
        return view_of(self._native.view())

    @property
    def machine(self) -> Any:
        """The state machine of this member, or None. It changes while you read it, unless you share a lock with it.

        It may lack the latest commands, even your own, until `read_barrier` has returned. If the member has failed, it
        is outdated, and may have half of a command. `read_barrier` then raises `Error`.
        """
        return getattr(self.node._machines.get(self.group), "instance", None)

    def ensure_group(self, peers: Iterable[str], backend: str | None = None, *, timeout: float = 60.0,
                     **options: Unpack[GroupOptions]) -> None:
        """Forms the group or joins it, also after a lost disk, and waits for a leader. Call it at every start.

        `peers` are the first members, each "name@host:port"; all must run when the group is formed. `backend` may be
        left out if the node has only one. See `GroupOptions`, also to add this node to a group that exists. After a
        timeout, the node goes on trying. Raises `Error` if the state machine cannot be made or restored.
        """
        checked(wait(self._native.ensure_group, self._new_group(peers, backend, options), milliseconds(timeout)))

    async def ensure_group_async(self, peers: Iterable[str], backend: str | None = None, *, timeout: float = 60.0,
                                 **options: Unpack[GroupOptions]) -> None:
        """Like `ensure_group`."""
        checked(await send(self._native.ensure_group, self._new_group(peers, backend, options), milliseconds(timeout)))

    def propose(self, command: bytes, *, timeout: float = 10.0, in_term: View | None = None) -> bytes:
        """See `Group.propose`.

        `in_term` is for a command that this member has decided on as the leader in that view. The command then takes
        effect before any command of a later leader, or raises `NotLeader`.
        """
        return result_of_command(wait(*self._proposal(command, timeout, in_term)))

    async def propose_async(self, command: bytes, *, timeout: float = 10.0, in_term: View | None = None) -> bytes:
        """Like `propose`. Many calls at a time share their disk writes."""
        return result_of_command(await send(*self._proposal(command, timeout, in_term)))

    def read_barrier(self, *, timeout: float = 10.0) -> int:
        """Waits until `machine` has every command that was acknowledged before, and returns an index of the log."""
        return checked(wait(self._native.read_barrier, milliseconds(timeout)))[3]

    async def read_barrier_async(self, *, timeout: float = 10.0) -> int:
        """Like `read_barrier`."""
        return checked(await send(self._native.read_barrier, milliseconds(timeout)))[3]

    def change_members(self, *, voters: Iterable[str] | None = None, learners: Iterable[str] | None = None,
                       gone: Iterable[str] | None = None, timeout: float = 60.0,
                       **options: Unpack[ChangeOptions]) -> None:
        """Adds `voters` and `learners`, whose nodes must run, and removes the peers in `gone`. It can be repeated.

        See `ChangeOptions`.
        """
        change = options_of(voters=voters, learners=learners, gone=gone, **options)
        checked(wait(self._native.change_members, change, milliseconds(timeout)))

    async def change_members_async(self, *, voters: Iterable[str] | None = None, learners: Iterable[str] | None = None,
                                   gone: Iterable[str] | None = None, timeout: float = 60.0,
                                   **options: Unpack[ChangeOptions]) -> None:
        """Like `change_members`."""
        change = options_of(voters=voters, learners=learners, gone=gone, **options)
        checked(await send(self._native.change_members, change, milliseconds(timeout)))

    def transfer_leadership(self, peer: str = "", *, timeout: float = 10.0) -> str:
        """Lets this peer lead, or else the most suitable one. Returns the new leader."""
        return text_of(checked(wait(self._native.transfer_leadership, as_string(peer), milliseconds(timeout)))[2])

    async def transfer_leadership_async(self, peer: str = "", *, timeout: float = 10.0) -> str:
        """Like `transfer_leadership`."""
        return text_of(checked(await send(self._native.transfer_leadership, as_string(peer), milliseconds(timeout)))[2])

    def destroy(self, *, timeout: float = 10.0) -> None:
        """Stops this member and deletes its data, unless the group has no majority without it."""
        checked(wait(self._native.destroy, milliseconds(timeout)))

    async def destroy_async(self, *, timeout: float = 10.0) -> None:
        """Like `destroy`."""
        checked(await send(self._native.destroy, milliseconds(timeout)))

    def take_snapshot(self, *, timeout: float = 60.0) -> None:
        """Lets this member write a snapshot now, and waits until that is durable."""
        checked(wait(self._native.take_snapshot, milliseconds(timeout)))

    async def take_snapshot_async(self, *, timeout: float = 60.0) -> None:
        """Like `take_snapshot`."""
        checked(await send(self._native.take_snapshot, milliseconds(timeout)))

    def upgrade(self, *, timeout: float = 10.0) -> int:
        """Raises the versions of the group to the latest that all members support. Returns its `program_version`."""
        return checked(wait(self._native.upgrade, milliseconds(timeout)))[3]

    async def upgrade_async(self, *, timeout: float = 10.0) -> int:
        """Like `upgrade`."""
        return checked(await send(self._native.upgrade, milliseconds(timeout)))[3]

    def _own_object(self) -> ObjectMachine | None:
        methods = getattr(self.node._machines.get(self.group), "methods", None)
        return methods if isinstance(methods, ObjectMachine) else None

    def _new_group(self, peers: Iterable[str], backend: str | None, options: GroupOptions) -> list[bytes]:
        if backend is None and len(self.node._factories) == 1:
            backend = text_of(next(iter(self.node._factories)))
        return options_of(peers=peers, backend=backend, **{"if_unlisted": "fail", **options})

    def _proposal(self, command: bytes, timeout: float, seen: View | None) -> tuple[Any, ...]:
        if seen is None:
            return self._native.propose, as_bytes(command), milliseconds(timeout)
        return self._native.propose_in_term, seen.term, seen.group_id, as_bytes(command), milliseconds(timeout)
