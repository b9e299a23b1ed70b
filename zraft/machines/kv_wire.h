// SPDX-License-Identifier: Apache-2.0
//
// The former place and names of the messages in kv/messages.h, so that programs written for them still build. New code
// includes kv/messages.h or zraft.h.
#pragma once

#include "zraft/kv/messages.h"

namespace zraft::machines {

using kv::Absent;
using kv::CompareAndDelete;
using kv::CompareAndPut;
using kv::Conflict;
using kv::Count;
using kv::Counted;
using kv::Delete;
using kv::DeletedEvent;
using kv::Done;
using kv::Found;
using kv::Get;
using kv::KeyValue;
using kv::Page;
using kv::Put;
using kv::PutEvent;
using kv::Refused;
using kv::Scan;

// Each alias stands for the type in kv/messages.h that has the same name without `Kv`.
using KvAnswer = kv::Answer;
using KvCommand = kv::Command;
using KvEvent = kv::Event;
using KvOutcome = kv::Outcome;
using KvQuery = kv::Query;

using kv::decode_answer;
using kv::decode_command;
using kv::decode_event;
using kv::decode_outcome;
using kv::decode_query;
using kv::encode;
using kv::page_item_overhead;

}  // namespace zraft::machines
