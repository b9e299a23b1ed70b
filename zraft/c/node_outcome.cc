// SPDX-License-Identifier: Apache-2.0
//
// The functions of zraft_c_node.h for outcomes.
#include "zraft/c/node_outcome.h"

#include "zraft/c/node_machine.h"

zraft_outcome* zraft_outcome_new() {
  return zraft::c::without_exceptions([] { return new zraft_outcome(); });
}
void zraft_outcome_free(zraft_outcome* outcome) { delete outcome; }

zraft_outcome* zraft_callback(zraft_done done, void* user) {
  if (done == nullptr) done = [](void*, const zraft_outcome*) {};
  return zraft::c::without_exceptions([&] { return new zraft_outcome{.done = done, .user = user}; });
}

zraft_code zraft_outcome_code(const zraft_outcome* outcome) { return static_cast<zraft_code>(outcome->error.code); }
const char* zraft_outcome_name(const zraft_outcome* outcome) { return name_of(outcome->error.code).data(); }
const char* zraft_outcome_text(const zraft_outcome* outcome) { return outcome->error.text.c_str(); }
zraft_bytes zraft_outcome_value(const zraft_outcome* outcome) { return zraft::c::bytes_for_c(outcome->value); }
uint64_t zraft_outcome_number(const zraft_outcome* outcome) { return outcome->number; }
const zraft_outcome* zraft_outcome_item(const zraft_outcome* outcome, size_t place) {
  return place < outcome->items.size() ? &outcome->items[place] : nullptr;
}
