// SPDX-License-Identifier: Apache-2.0
//
// A replicated counter in C. Each line of the input adds one, and prints the count. Start one process for each peer:
//   c_counter a@127.0.0.1:7101,b@127.0.0.1:7102,c@127.0.0.1:7103 name a listen 127.0.0.1:7101 data_dir data/a
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zraft/c/zraft_c_node.h>

static zraft_code create(void* user, const char* group, void** count, zraft_answer* answer) {
  (void)user, (void)group, (void)answer;
  return (*count = calloc(1, sizeof(long long))) != NULL ? ZRAFT_OK : ZRAFT_IO;
}
static zraft_code snapshot(void* count, zraft_answer* answer) {
  char text[24];
  zraft_answer_append(answer, (zraft_bytes){text, (size_t)sprintf(text, "%lld", *(long long*)count)});
  return ZRAFT_OK;
}
static zraft_code restore(void* count, zraft_bytes state, zraft_answer* answer) {
  char text[24] = "";
  (void)answer;
  memcpy(text, state.data, state.size < sizeof text ? state.size : 0);
  return sscanf(text, "%lld", (long long*)count) == 1 ? ZRAFT_OK : ZRAFT_CORRUPT;
}
static zraft_code apply(void* count, const zraft_command* command, zraft_answer* answer) {
  (void)command, ++*(long long*)count;
  return snapshot(count, answer);
}
static zraft_code query(void* count, zraft_bytes question, zraft_answer* answer) {
  return (void)question, snapshot(count, answer);
}
static void on_log(void* user, zraft_level level, const char* text) {
  if (level >= ZRAFT_INFO) fprintf(user, "%s\n", text);
}

int main(int argc, char** argv) {
  if (argc < 2) return fputs("usage: c_counter PEERS name NAME listen HOST:PORT data_dir DIRECTORY\n", stderr), 2;
  const zraft_backend counter = {.size = sizeof counter, .name = "counter", .create = create, .destroy = free,
                                 .apply = apply, .query = query, .snapshot = snapshot, .restore = restore};
  const zraft_backend* backends[] = {&counter, NULL};
  const char* group[] = {"peers", argv[1], "backend", "counter", NULL};
  zraft_outcome* outcome = zraft_outcome_new();
  zraft_node* node = zraft_node_start((const char* const*)argv + 2, backends, on_log, stderr, outcome);
  zraft_member* member = node != NULL ? zraft_node_member(node, "counter", NULL, NULL, outcome) : NULL;
  const bool runs = member != NULL && zraft_member_ensure_group(member, group, 60000, outcome) == ZRAFT_OK;
  if (!runs) fprintf(stderr, "c_counter: %s\n", zraft_outcome_text(outcome));
  for (int letter = 0; runs && (letter = getchar()) != EOF; fflush(stdout)) {
    if (letter != '\n') continue;
    const zraft_code code = zraft_member_propose(member, (zraft_bytes){"add one", 7}, 10000, outcome);
    if (code == ZRAFT_OK) puts(zraft_outcome_value(outcome).data);
    else printf("%s: %s\n", code == ZRAFT_TIMEOUT_UNKNOWN_OUTCOME ? "unknown" : "failed", zraft_outcome_text(outcome));
  }
  zraft_member_free(member);
  zraft_node_free(node);
  zraft_outcome_free(outcome);
  return runs ? 0 : 1;
}
