// SPDX-License-Identifier: Apache-2.0
//
// The files of a snapshot as a map in memory, written and read through the interfaces of the layer node.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "zraft/node/state_machine.h"

namespace zraft::test {

using SnapshotFiles = std::map<std::string, Bytes>;

// Counts the reads of the parts that a store keeps open, and can spoil them.
struct PartReads {
  std::atomic<int> open = 0;
  std::atomic<int> reads = 0;
  std::atomic<std::size_t> announced_bytes = 0;
  std::optional<std::uint64_t> flipped;       // the offset of a wrong bit in each part
  std::function<Result<Bytes>(Bytes)> spoil;  // may be null
};

class MemoryPart final : public node::OpenPart {
 public:
  MemoryPart(Bytes content, PartReads& reads) : content_(std::move(content)), reads_(reads) { ++reads_.open; }
  ~MemoryPart() override { --reads_.open; }
  MemoryPart(const MemoryPart&) = delete;
  MemoryPart& operator=(const MemoryPart&) = delete;

  [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const override {
    ++reads_.reads;
    Bytes bytes = content_.substr(std::min<std::size_t>(offset, content_.size()), length);
    if (reads_.flipped && *reads_.flipped - offset < bytes.size()) bytes[*reads_.flipped - offset] ^= 1;
    return reads_.spoil ? reads_.spoil(std::move(bytes)) : bytes;
  }
  void announce(std::uint64_t /*offset*/, std::size_t length) const override { reads_.announced_bytes += length; }

 private:
  const Bytes content_;
  PartReads& reads_;
};

class MemorySnapshotWriter final : public node::SnapshotWriter {
 public:
  Result<> begin(const std::string& file) override {
    current_ = &files[file];
    return {};
  }
  Result<> append(BytesView bytes) override {
    if (current_ == nullptr) return fail(Code::bad_request, "append before begin");
    append_max = std::max(append_max, bytes.size());
    current_->append(bytes);
    return {};
  }
  Result<std::string> directory() override { return fail(Code::unsupported, "these files are in memory"); }
  [[nodiscard]] std::vector<node::SnapshotPart> earlier_parts() const override {
    std::vector<node::SnapshotPart> parts;
    for (const auto& [name, bytes] : earlier) {
      if (name.starts_with(node::snapshot_part_prefix)) parts.push_back({.name = name, .size = bytes.size()});
    }
    return parts;
  }
  bool share(const std::string& part) override {
    if (may_share) shared_bytes += (files[part] = earlier.at(part)).size();
    return may_share;
  }

  void open_part_later(const std::string& part, PartOpened opened) override {
    wanted_.emplace_back(part, std::move(opened));
  }
  [[nodiscard]] std::uint64_t free_disk_space() override { return free_bytes; }
  // The snapshot is durable. Returns the number of parts that the task has asked for.
  std::size_t open_parts(PartReads& reads) {
    const std::size_t count = wanted_.size();
    for (auto& [part, opened] : std::exchange(wanted_, {})) opened(std::make_shared<MemoryPart>(files.at(part), reads));
    return count;
  }

  std::uint64_t free_bytes = UINT64_MAX;
  SnapshotFiles earlier;
  bool may_share = true;
  std::size_t shared_bytes = 0;
  SnapshotFiles files;
  std::size_t append_max = 0;

 private:
  Bytes* current_ = nullptr;
  std::vector<std::pair<std::string, PartOpened>> wanted_;
};

class MemorySnapshotReader final : public node::SnapshotReader {
 public:
  // Without `reads`, parts cannot stay open.
  explicit MemorySnapshotReader(const SnapshotFiles& files, PartReads* reads = nullptr)
      : files_(files), reads_(reads) {}

  Result<std::shared_ptr<const node::OpenPart>> open_part(const std::string& part) override {
    if (reads_ == nullptr) return SnapshotReader::open_part(part);
    return std::make_shared<MemoryPart>(files_.at(part), *reads_);
  }

  [[nodiscard]] std::vector<std::string> files() const override {
    std::vector<std::string> names;
    for (const auto& [name, bytes] : files_) names.push_back(name);
    return names;
  }
  Result<std::uint64_t> size(const std::string& file) override {
    const auto at = files_.find(file);
    if (at == files_.end()) return fail(Code::not_found, "there is no file " + file);
    return at->second.size();
  }
  Result<Bytes> read(const std::string& file, std::uint64_t offset, std::size_t length) override {
    const auto at = files_.find(file);
    if (at == files_.end() || offset > at->second.size()) return fail(Code::not_found, "there is no " + file);
    read_bytes += std::min<std::size_t>(length, at->second.size() - offset);
    return at->second.substr(static_cast<std::size_t>(offset), length);
  }
  Result<std::string> directory() override { return fail(Code::unsupported, "these files are in memory"); }

  std::size_t read_bytes = 0;

 private:
  const SnapshotFiles& files_;
  PartReads* reads_;
};

}  // namespace zraft::test
