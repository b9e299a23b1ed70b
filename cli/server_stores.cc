// SPDX-License-Identifier: Apache-2.0
//
// See server_stores.h.
#include "cli/server_stores.h"

#include "zraft/etcd/files/snapshot_file.h"
#include "zraft/http/http_server.h"
#include "zraft/http/metrics_text.h"
#include "zraft/machines/rocksdb_kv.h"

namespace zraft::cli {

bool has_rocksdb() { return true; }

Result<std::unique_ptr<node::StateMachine>> open_rocksdb(const std::string& directory) {
  return machines::RocksKv::open(directory);
}

Result<backup::Restoration> restore_file(const backup::RestoreOptions& options, const LogSink& tell) {
  const Result<bool> is_of_etcd = etcd::is_snapshot_file(options.file);
  if (!is_of_etcd) return fail(is_of_etcd);
  return *is_of_etcd ? etcd::restore_snapshot_file(options, tell) : backup::restore_backup(options);
}

Result<std::int64_t> write_file_of_etcd(const node::StateMachine& store, backup::Output& output) {
  return etcd::write_snapshot_file(store, output);
}

Result<std::shared_ptr<void>> serve_metrics(const std::string& listen, const std::function<std::string()>& metrics) {
  auto server = http::HttpServer::open({.connections = 100, .memory_bytes = std::size_t{8} << 20});
  if (!server) return fail(server);
  (*server)->add({"GET", "/metrics", {http::any_parameter}, [metrics](const http::CallPtr& call) {
                    call->answer(http::content_of(metrics(), http::metrics_type));
                  }});
  const Result<> started = (*server)->start({.name = "port for metrics", .listen = listen});
  if (!started) return fail(started);
  return std::move(*server);
}

}  // namespace zraft::cli
