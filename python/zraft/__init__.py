# SPDX-License-Identifier: Apache-2.0
"""Replicates your state machine with Raft, inside your own processes.

Write a class with `apply` and `query` (see `StateMachine`), start a `Node` in each process, and call its `Member`:

    with zraft.Node("a", "127.0.0.1:7101", "data/a", {"counter": Counter}) as node:
        member = node.member("counter")
        member.ensure_group(["a@127.0.0.1:7101", "b@127.0.0.1:7102", "c@127.0.0.1:7103"])
        print(member.propose(b"add one"))

Each call that waits has a twin for asyncio, whose name ends in `_async`. Times are seconds. All calls are thread-safe.
"""
from ._calls import Error, NotApplied, NotLeader, OutcomeUnknown
from ._machine import Command, StateMachine, current_command
from ._member import Member, Peer, View
from ._node import Node

__all__ = ["Command", "Error", "Member", "Node", "NotApplied", "NotLeader", "OutcomeUnknown", "Peer", "StateMachine",
           "View", "current_command"]
