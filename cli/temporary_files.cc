// SPDX-License-Identifier: Apache-2.0
//
// See temporary_files.h. The destructor wakes the thread with SIGUSR1.
#include "cli/temporary_files.h"

#include <cstdlib>
#include <filesystem>
#include <stop_token>
#include <string_view>
#include <system_error>
#include <utility>

#include "cli/printing.h"
#include "zraft/net/system_seed.h"

namespace zraft::cli {
namespace {

namespace fs = std::filesystem;

// True if the entry's name begins with `prefix`. A prefix that ends in a dash matches only regular files named with the
// prefix and a number. That protects the user's files with similar names.
bool has_prefix(const fs::directory_entry& entry, const std::string& prefix) {
  const std::string name = entry.path().filename().string();
  if (!name.starts_with(prefix)) return false;
  if (!prefix.ends_with('-')) return true;
  const std::string_view rest = std::string_view(name).substr(prefix.size());
  std::error_code ignored;
  return !rest.empty() && rest.find_first_not_of("0123456789") == std::string_view::npos &&
         fs::is_regular_file(entry.symlink_status(ignored));
}

void remove_all(const std::string& prefix) {
  const fs::path begin(prefix);
  std::error_code ignored;
  const fs::path folder = begin.has_parent_path() ? begin.parent_path() : fs::path(".");
  for (const auto& entry : fs::directory_iterator(folder, ignored)) {
    if (has_prefix(entry, begin.filename().string())) fs::remove_all(entry.path(), ignored);
  }
}

}  // namespace

const std::string& temporary_prefix() {
  static const std::string prefix = [] {
    std::error_code error;
    const fs::path folder = fs::temp_directory_path(error);
    return error ? std::string() : (folder / ("zraft-" + std::to_string(net::seed_of_the_system()))).string();
  }();
  return prefix;
}

TemporaryDirectory::TemporaryDirectory() : path_(temporary_prefix() + "-XXXXXX") {
  if (temporary_prefix().empty() || ::mkdtemp(path_.data()) == nullptr) path_.clear();
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code ignored;
  if (!path_.empty()) fs::remove_all(path_, ignored);
}

RemovedAtSignals::RemovedAtSignals(std::vector<std::string> prefixes) {
  sigemptyset(&awaited_);
  sigaddset(&awaited_, SIGUSR1);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    if (!is_ignored(signal)) sigaddset(&awaited_, signal);
  }
  ::pthread_sigmask(SIG_BLOCK, &awaited_, &former_);
  thread_ = std::jthread([awaited = awaited_, prefixes = std::move(prefixes)](const std::stop_token& stop) {
    int signal = 0;
    if (::sigwait(&awaited, &signal) != 0 || stop.stop_requested()) return;
    for (const std::string& prefix : prefixes) {
      if (!prefix.empty()) remove_all(prefix);
    }
    ::pthread_sigmask(SIG_UNBLOCK, &awaited, nullptr);
    ::raise(signal);
  });
}

RemovedAtSignals::~RemovedAtSignals() {
  thread_.request_stop();
  ::pthread_kill(thread_.native_handle(), SIGUSR1);
  thread_.join();
  ::pthread_sigmask(SIG_SETMASK, &former_, nullptr);
}

}  // namespace zraft::cli
