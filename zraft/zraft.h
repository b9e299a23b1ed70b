// SPDX-License-Identifier: Apache-2.0
//
// Includes everything that most programs need, and defines short names in the namespace zraft:
//
//   StateMachine, DiskStateMachine   what you implement (node/state_machine.h, node/disk_state_machine.h)
//   Replica                          runs a member of one group in your process (host/replica.h)
//   Node                             runs members of several groups (host/embed.h, host/recovery.h)
//   LocalMember, GroupView           write, read and administer a group from inside (host/local_member.h)
//   Client                           the same from another process (client/client.h)
//   KvClient, Lock, Election         use the key-value store of a cluster (client/kv_client.h, client/lock.h)
//
// Link zraft::client for the clients, and zraft::host for Node. docs/client.md and docs/state_machine.md are guides,
// and examples/ contains complete programs.
#pragma once

#include "zraft/base/codec.h"
#include "zraft/client/client.h"
#include "zraft/client/kv_client.h"
#include "zraft/client/lock.h"
#include "zraft/host/embed.h"
#include "zraft/host/local_member.h"
#include "zraft/host/recovery.h"
#include "zraft/host/replica.h"
#include "zraft/node/disk_state_machine.h"
#include "zraft/node/state_machine.h"

namespace zraft {

using client::Client;
using client::Election;
using client::KvClient;
using client::Lock;
using client::NewGroup;

using Node = host::EmbeddedHost;         // short name of host::EmbeddedHost
using NodeOptions = host::EmbedOptions;  // short name of host::EmbedOptions
using host::Backends;
using host::GroupView;
using host::LocalMember;
using host::log_to_stderr;
using host::MemberCallbacks;
using host::MemberEvent;
using host::Proposed;
using host::Replica;
using host::ReplicaOptions;

using node::Applied;
using node::Command;
using node::DiskStateMachine;
using node::MachinePlace;
using node::Queried;
using node::SessionId;
using node::snapshot_of;
using node::SnapshotReader;
using node::SnapshotTask;
using node::SnapshotWriter;
using node::state_of;
using node::StateMachine;

}  // namespace zraft
