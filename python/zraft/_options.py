# SPDX-License-Identifier: Apache-2.0
#
# The keywords that calls take beside their arguments. The library reads and checks them (zraft/c/node_options.cc).
import os
from collections.abc import Iterable, Mapping
from typing import Literal, TypedDict

Path = str | os.PathLike[str]
Size = int | str


class TlsOptions(TypedDict, total=False):
    tls_cert: Path
    tls_key: Path
    tls_ca: Path


class NodeOptions(TlsOptions, total=False):
    """The options of `Node` and `replicate`. Times are seconds. A size is a number of bytes, or a text such as "16M".

    Network
      tls_cert, tls_key, tls_ca  files of `zraft certs create`. Without them, whoever reaches the port can do everything
      advertised             "host:port" at which other nodes reach this one, if that is not `listen`
      cluster                a name. Nodes of different clusters refuse each other
      listen_also            further addresses that serve like `listen`
      snapshot_listen        an address of its own for the transfer of snapshots
      uses_unix_sockets      each "host:port" is the name of a Unix socket in the working directory
      serves_only_peers      clients can only read the status
      audit                  which requests of clients are logged with their names; needs TLS

    Times
      election_timeout       silence after which a follower asks for an election; 0.3
      heartbeat_interval     a fifth of that by default
      machine_patience       the leader hands over if commands wait for a method that has run so long; 30
      busy_patience          the start waits so long for a data directory that is in use; 2
      quiesce_after          an idle group then stops its heartbeats. Negative: never
      request_timeout        for requests of other processes that name none
      hello_timeout          for the first message of a connection
      slow_request           a request that takes longer is logged. 0: none

    Members
      program_version        of your commands and snapshots; see `command` and `Member.upgrade`
      spares                 nodes, each "name@host:port", that take the place of a silent voter
      spare_after            how long that voter must have been silent; 600
      balance_leaders        a node that leads many more groups than another one hands some over; True
      lease_reads            lets clients in C++ read by lease, which relies on clocks

    Disk
      sync_mode              when a command is acknowledged. Only "durable" survives a loss of power
      log_dir, snapshot_dir  other directories than `data_dir`
      snapshot_entries       commands since the last snapshot after which a member writes one
      snapshot_bytes         the same, for their size
      snapshot_backups       number of older snapshots to keep
      snapshot_backup_age    their maximum age
      snapshot_rate          bytes a second of all snapshots that are sent. 0: no limit
      scrub_rate             bytes a second of the checks of files in the background. 0: no checks
      max_segment_size       of one file of the log
      max_log_size           of the log on disk; above it, members write snapshots early

    Limits
      command_bytes_max      of one command; 2M
      uncommitted_bytes_max  of the commands that wait for a majority
      log_bytes_max          of a group's log in memory
      log_bytes_retained     of the log before the newest snapshot, for members that lag
      client_links_max       connections of clients
      greeting_links_max     connections that have sent nothing yet
      requests_per_link_max  requests in flight on one connection
      inbound_bytes_max      memory for all incoming connections
      link_queue_bytes_max   send queue of one connection
      query_queue_bytes_max  above this send queue, a query with a large answer is refused. 0: no limit
      watch_queue_bytes_max  above this send queue, the watches of a connection end
      shards                 threads that run groups
      worker_threads         threads of each shard that are always there for state machines
    """

    advertised: str
    cluster: str
    listen_also: Iterable[str]
    snapshot_listen: str
    uses_unix_sockets: bool
    serves_only_peers: bool
    audit: Literal["none", "admin", "writes"]
    election_timeout: float
    heartbeat_interval: float
    machine_patience: float | None
    busy_patience: float
    quiesce_after: float
    request_timeout: float
    hello_timeout: float
    slow_request: float
    program_version: int
    spares: Iterable[str]
    spare_after: float
    balance_leaders: bool
    lease_reads: bool
    sync_mode: Literal["durable", "leader_dirty", "dirty"]
    log_dir: Path
    snapshot_dir: Path
    snapshot_entries: int
    snapshot_bytes: Size
    snapshot_backups: int
    snapshot_backup_age: float
    snapshot_rate: Size
    scrub_rate: Size
    max_segment_size: Size
    max_log_size: Size
    command_bytes_max: Size
    uncommitted_bytes_max: Size
    log_bytes_max: Size
    log_bytes_retained: Size
    client_links_max: int
    greeting_links_max: int
    requests_per_link_max: int
    inbound_bytes_max: Size
    link_queue_bytes_max: Size
    query_queue_bytes_max: Size
    watch_queue_bytes_max: Size
    shards: int
    worker_threads: int


IfUnlisted = Literal["fail", "join", "succeed"]


class GroupOptions(TypedDict, total=False):
    """The options of `Member.ensure_group`.

    if_unlisted           what this node does if the group exists, and has never listed it. "fail", the default: raises
                          `Error`. "join": adds itself, as it stands in `peers`, and never founds the group.
                          "succeed": has no member, like a spare
    priorities, notes     of the first members; see `ChangeOptions`
    founds_with_majority  a majority of the peers may form the group. UNSAFE: so may a majority that has lost its disks
    """

    if_unlisted: IfUnlisted
    priorities: Mapping[str, int]
    notes: Mapping[str, str]
    founds_with_majority: bool


class ChangeOptions(TypedDict, total=False):
    """The options of `Member.change_members`. A peer is "name@host:port".

    priorities         by peer; 1 by default. The leader hands over to a voter with a higher one
    notes              by peer: a text that all members see in their `View`, such as the address of its own service
    only_if            replaces all members by `voters`, but only if these peers are the present ones
    present            peers that must be members already. A node without a member finds the group there
    keeps_kinds        a voter among `learners` keeps its vote, and a new peer becomes what the one in `gone` was
    is_only_if_needed  a peer in `gone` may be unknown, and one that is added again is left alone if it runs
    is_forced          deletes the data of such a peer even if the group has no majority without it
    is_dry_run         checks the change, but does not make it
    """

    priorities: Mapping[str, int]
    notes: Mapping[str, str]
    only_if: Iterable[str]
    present: Iterable[str]
    keeps_kinds: bool
    is_only_if_needed: bool
    is_forced: bool
    is_dry_run: bool


class ClientOptions(TlsOptions, total=False):
    """The options of `Client`.

    tls_cert, tls_key, tls_ca  files of `zraft certs create`, if the nodes use TLS
    attempt_timeout            seconds after which it leaves a silent node for another one; 1
    requests_max               calls in flight; further ones raise `Error` with the code "busy". Ten million
    waits_for_room             False: while the state machine is overloaded, commands raise that error too
    """

    attempt_timeout: float
    requests_max: int
    waits_for_room: bool
