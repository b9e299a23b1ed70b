# SPDX-License-Identifier: Apache-2.0
#
# A client for a process without a member. zraft/client/client.h has the exact rules.
import os
from collections.abc import Iterable
from typing import Self, Unpack

from ._calls import NotApplied, checked, options_of
from ._group import Group
from ._native import Inbox, Remote
from ._options import ClientOptions

DEFAULTS = {"requests_max": 10_000_000, "waits_for_room": True}


class Client(Group):
    """Writes and reads a group from a process without a member, such as a tool or a worker of a web server.

    It connects when the first call needs it, and again in a child of `fork`. Commands that are in flight together may
    take effect in any order.

    hosts    each "host:port" or "name@host:port". One node that runs is enough; the client learns the others from it
    options  see `ClientOptions`
    """

    def __init__(self, hosts: Iterable[str], group: str = "main", **options: Unpack[ClientOptions]) -> None:
        addresses = [one.rpartition("@")[2] for one in (hosts.split(",") if isinstance(hosts, str) else hosts)]
        files = {name: os.path.abspath(str(path)) for name, path in options.items() if name.startswith("tls_") and path}
        self.group = group
        self._options = options_of(hosts=addresses, group=group, **{**DEFAULTS, **options, **files})
        self._remotes: dict[int, Remote] | None = {os.getpid(): self._connect()}  # by process; None: closed

    def close(self) -> None:
        """Commands in flight may then raise `OutcomeUnknown`. A client that nothing refers to closes by itself."""
        self._remotes = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def _native(self) -> Remote:  # type: ignore[override]
        if (remotes := self._remotes) is None:
            raise NotApplied("stopped", "the client is closed: make a new one")
        return remotes.get(os.getpid()) or remotes.setdefault(os.getpid(), self._connect())

    def _connect(self) -> Remote:
        inbox = Inbox()
        remote = Remote(inbox, self._options)
        checked(inbox.take([], 0)[0])
        return remote
