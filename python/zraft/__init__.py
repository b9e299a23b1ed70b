# SPDX-License-Identifier: Apache-2.0
"""Replicates your objects with Raft, inside your own processes.

Mark the methods of a class with `command` and `query`, and call `replicate` in each process:

    class Counter:
        count = 0
        @zraft.command
        def add(self) -> int:
            self.count += 1
            return self.count

    with zraft.replicate(Counter, "a", ["a@10.0.0.1:7101", "b@10.0.0.2:7101", "c@10.0.0.3:7101"], "data") as replica:
        print(replica.object.add())

Other processes use a `Client`. `zraft.testing.check` tests a class. For several groups in one process, start a `Node`.
For your own encoding, write a `StateMachine`.

Each call that waits has a twin for asyncio, whose name ends in `_async`. Times are seconds. All calls are thread-safe.
"""
from ._calls import Error, NotApplied, NotLeader, OutcomeUnknown, SomeFailed
from ._client import Client
from ._codec import new_field
from ._command import Command, current_command
from ._group import Group
from ._machine import StateMachine
from ._member import Member, Peer, View
from ._node import Node
from ._objects import command, query
from ._options import ChangeOptions, ClientOptions, GroupOptions, NodeOptions
from ._replica import Replica, replicate

__all__ = ["ChangeOptions", "Client", "ClientOptions", "Command", "Error", "Group", "GroupOptions", "Member", "Node",
           "NodeOptions", "NotApplied", "NotLeader", "OutcomeUnknown", "Peer", "Replica", "SomeFailed", "StateMachine",
           "View", "command", "current_command", "new_field", "query", "replicate"]
