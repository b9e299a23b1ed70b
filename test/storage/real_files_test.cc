// SPDX-License-Identifier: Apache-2.0
//
// Real files in a temporary directory, written through io_uring (if the kernel allows it) and through the thread.
#include "zraft/storage/real_files.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <thread>

#include "test/forbidden_call.h"
#include "test/storage/log_life.h"
#include "test/storage/snapshots.h"

std::atomic<std::uint32_t> pretended_sector_size = 0;  // 0: the real one

// Replaces the function of the C library in this program, because a disk with large sectors needs root.
extern "C" int statx(int directory, const char* path, int flags, unsigned mask, struct statx* about) noexcept {
  const auto result = static_cast<int>(::syscall(SYS_statx, directory, path, flags, mask, about));
  if (pretended_sector_size == 0) return result;
  about->stx_blksize = pretended_sector_size;
#ifdef STATX_DIOALIGN
  about->stx_dio_offset_align = pretended_sector_size;
#endif
  return result;
}

namespace zraft::test {
namespace {

// Runs on the test's thread. Other threads may post tasks.
class RealLoop final : public node::Loop {
 public:
  ~RealLoop() override { ::close(wake_); }
  [[nodiscard]] Instant now() const override {
    return {std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::steady_clock::now().time_since_epoch())
                .count()};
  }
  void post(node::Task task) override {
    const std::lock_guard lock(mutex_);
    tasks_.push_back(std::move(task));
    ::eventfd_write(wake_, 1);
  }
  bool on_completions(int descriptor, std::function<void()> ready) override {
    return ready_.emplace(descriptor, std::move(ready)).second;
  }
  void forget(int descriptor) override { ready_.erase(descriptor); }
  node::TimerId wake_at(Instant when, node::Task task) override {
    timers_.emplace(std::pair(when, ++timers_made_), std::move(task));
    return {timers_made_};
  }
  void cancel(node::TimerId timer) override {
    std::erase_if(timers_, [&](const auto& entry) { return entry.first.second == timer.value; });
  }
  // Runs posted tasks until `is_done` returns true. Timers do not run.
  template <class IsDone>
  void run_until(IsDone is_done) {
    while (!is_done()) {
      if (node::Task task = next()) {
        task();
      } else {
        wait();
      }
    }
  }

 private:
  node::Task next() {
    const std::lock_guard lock(mutex_);
    if (tasks_.empty()) return nullptr;
    node::Task task = std::move(tasks_.front());
    tasks_.pop_front();
    return task;
  }
  // Waits for a task or a descriptor.
  void wait() {
    std::vector<pollfd> polled{{.fd = wake_, .events = POLLIN, .revents = 0}};
    for (const auto& [descriptor, ready] : ready_) polled.push_back({.fd = descriptor, .events = POLLIN, .revents = 0});
    ::poll(polled.data(), polled.size(), -1);
    eventfd_t woken = 0;
    ::eventfd_read(wake_, &woken);
    for (const pollfd& one : polled) {
      const auto found = ready_.find(one.fd);
      if (one.revents != 0 && found != ready_.end()) found->second();
    }
  }

  const int wake_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  std::map<int, std::function<void()>> ready_;
  std::mutex mutex_;
  std::deque<node::Task> tasks_;
  std::map<std::pair<Instant, std::uint64_t>, node::Task> timers_;
  std::uint64_t timers_made_ = 0;
};

class ThreadWorker final : public node::Worker {
 public:
  explicit ThreadWorker(node::Loop& loop) : loop_(loop) {}
  ~ThreadWorker() override {
    for (std::thread& thread : threads_) thread.join();
  }
  void run(node::Task work, node::Task then) override {
    threads_.emplace_back([this, work = std::move(work), then = std::move(then)]() mutable {
      work();
      loop_.post(std::move(then));
    });
  }

 private:
  node::Loop& loop_;
  std::vector<std::thread> threads_;
};

class RealFiles : public testing::TestWithParam<storage::RealFiles::Method> {
 protected:
  void SetUp() override {
    const auto* about = testing::UnitTest::GetInstance()->current_test_info();
    std::string name = std::string("zraft_") + about->test_suite_name() + "_" + about->name() + "_XXXXXX";
    std::ranges::replace(name, '/', '_');
    std::string path = std::filesystem::temp_directory_path() / name;
    ASSERT_NE(mkdtemp(path.data()), nullptr);
    root_ = path;
    auto files = storage::RealFiles::make(loop_, root_ / "deep" / "data", GetParam());
    if (!files && GetParam() == storage::RealFiles::Method::io_uring) GTEST_SKIP() << files.error().text;
    ASSERT_TRUE(files) << files.error().text;
    files_ = std::move(*files);
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  Result<> write(storage::File& file, std::uint64_t offset, Pieces pieces, bool durable) {
    std::optional<Result<>> outcome;
    file.write(offset, std::move(pieces), durable, [&](Result<> result) { outcome = std::move(result); });
    EXPECT_FALSE(outcome) << "no callback before the call returns";
    loop_.run_until([&] { return outcome.has_value(); });
    return *outcome;
  }

  std::filesystem::path root_;
  RealLoop loop_;
  std::unique_ptr<storage::RealFiles> files_;
};

// Only whole blocks can bypass the page cache.
TEST_P(RealFiles, PreallocatesAnySizeAfterTheContent) {
  for (const std::size_t present : {0U, 100U, 4096U}) {
    for (const std::size_t size : {8192U, 10'000U, (2U << 20) + 4096}) {
      auto file = files_->open(std::to_string(present) + "-" + std::to_string(size), storage::OpenMode::create);
      ASSERT_TRUE(file && (*file)->write_now(0, Bytes(present, 'x')));
      ASSERT_TRUE((*file)->preallocate(size)) << size << " after " << present;
      EXPECT_TRUE((*file)->read(0, size + 1).value() == Bytes(present, 'x') + Bytes(size - present, '\0'));
    }
  }
}

TEST_P(RealFiles, TakeNoDescriptorThatAProgramPrintsTo) {
  const int own = ::dup(STDERR_FILENO);
  ::close(STDERR_FILENO);
  const auto file = files_->open("log", storage::OpenMode::create);
  const ssize_t printed = ::write(STDERR_FILENO, "x", 1);
  ::dup2(own, STDERR_FILENO);
  ::close(own);
  EXPECT_TRUE(file);
  EXPECT_EQ(printed, -1);
}

// Whole chunks bypass the page cache, and the rest of the same file does not.
TEST_P(RealFiles, ReadsOnceWhatWasWrittenInChunksAndInPieces) {
  constexpr std::size_t chunk = 1 << 20;
  Bytes content(2 * chunk + 5'000, '\0');
  Random random(5);
  std::ranges::generate(content, [&random] { return static_cast<char>(random.below(256)); });
  auto file = files_->open("f", storage::OpenMode::create);
  ASSERT_TRUE(file) << file.error().text;
  for (std::size_t at = 0; at < content.size(); at += chunk) {
    ASSERT_TRUE((*file)->write_now(at, BytesView(content).substr(at, chunk)));
  }
  EXPECT_TRUE((*file)->read(0, 3 * chunk).value() == content);
  for (const std::size_t offset : {std::size_t{0}, std::size_t{7}, chunk, 2 * chunk, 2 * chunk + 8192}) {
    for (const std::size_t length : {std::size_t{0}, std::size_t{100}, std::size_t{4096}, chunk, 3 * chunk}) {
      const Bytes expected = content.substr(std::min(offset, content.size()), length);
      EXPECT_TRUE((*file)->read_once(offset, length).value() == expected) << length << " at " << offset;
    }
  }
}

TEST_P(RealFiles, WritesPiecesOfAnySizeAtTheirOffset) {
  auto file = files_->open("f", storage::OpenMode::create);
  ASSERT_TRUE(file) << file.error().text;
  ASSERT_TRUE((*file)->preallocate(1 << 20));
  EXPECT_EQ((*file)->read(0, 1 << 20).value(), Bytes(1 << 20, '\0'));
  Random random(3);
  Bytes expected(1 << 20, '\0');
  for (int round = 0; round < 60; ++round) {
    Pieces pieces;
    Bytes whole;
    const bool aligned = random.chance(600'000);
    for (std::uint64_t n = 1 + random.below(1500); n > 0; --n) {
      pieces.push_back(piece_of(Bytes(random.below(40), static_cast<char>('a' + random.below(26)))));
      whole += pieces.back().bytes;
    }
    if (aligned) {
      const std::size_t padding = (4096 - whole.size() % 4096) % 4096;
      pieces.push_back(piece_of(Bytes(padding, '.')));
      whole += pieces.back().bytes;
    }
    const std::uint64_t offset = aligned ? 4096 * random.below(100) : random.below(400'000);
    ASSERT_TRUE(write(**file, offset, std::move(pieces), random.chance(500'000)));
    expected.replace(offset, whole.size(), whole);
  }
  ASSERT_TRUE(write(**file, 0, {}, true)) << "a sync alone";
  EXPECT_EQ((*file)->read(0, 2 << 20).value(), expected);
  EXPECT_EQ((*file)->read(expected.size() - 3, 10).value().size(), 3U);
}

TEST_P(RealFiles, HandlesNamesAsTheInterfaceRequires) {
  EXPECT_EQ(files_->open("none", storage::OpenMode::read).error().code, Code::io);
  EXPECT_FALSE(files_->exists("none").value());
  ASSERT_TRUE(files_->make_directory("a/b"));
  ASSERT_TRUE(files_->make_directory("a/b"));
  ASSERT_TRUE(storage::replace_file(*files_, "a/b/two", "first"));
  ASSERT_TRUE(storage::replace_file(*files_, "a/b/two", "second"));
  ASSERT_TRUE(storage::replace_file(*files_, "a/b/one", "x"));
  EXPECT_EQ(storage::read_file(*files_, "a/b/two", 100).value(), "second");
  EXPECT_EQ(storage::read_file(*files_, "a/b/two", 5).error().code, Code::too_large);
  EXPECT_EQ(storage::read_file(*files_, "a/b/none", 5).error().code, Code::not_found);
  EXPECT_EQ(files_->list("a/b").value(), (std::vector<std::string>{"one", "two"}));
  EXPECT_FALSE(files_->open("a/b/one", storage::OpenMode::create));
  ASSERT_TRUE(files_->rename("a/b/one", "a/b/two"));
  ASSERT_TRUE(files_->sync_directory("a/b"));
  ASSERT_TRUE(files_->remove("a/b/two"));
  EXPECT_TRUE(files_->list("a/b").value().empty());
  EXPECT_FALSE(files_->list("nowhere"));
}

TEST_P(RealFiles, RenamesADirectoryWithItsContentsButNotOverOneThatIsNotEmpty) {
  ASSERT_TRUE(files_->make_directory("a/b"));
  ASSERT_TRUE(storage::replace_file(*files_, "a/b/one", "x"));
  ASSERT_TRUE(files_->rename("a", "c"));
  EXPECT_EQ(storage::read_file(*files_, "c/b/one", 10).value(), "x");
  EXPECT_FALSE(files_->exists("a").value());
  ASSERT_TRUE(files_->make_directory("a"));
  EXPECT_EQ(files_->rename("a", "c").error().code, Code::io);
  EXPECT_TRUE(files_->rename("c", "a")) << "an empty directory is replaced";
  EXPECT_EQ(files_->remove("a/b").error().code, Code::io);
  ASSERT_TRUE(files_->remove("a/b/one"));
  EXPECT_TRUE(files_->remove("a/b"));
}

TEST_P(RealFiles, CanGiveAFileASecondName) {
  ASSERT_TRUE(files_->make_directory("a"));
  ASSERT_TRUE(storage::replace_file(*files_, "one", "x"));
  ASSERT_TRUE(files_->link("one", "a/two"));
  EXPECT_EQ(files_->link("one", "a/two").error().code, Code::already_present);
  EXPECT_EQ(files_->link("none", "a/three").error().code, Code::io);
  ASSERT_TRUE(files_->remove("one"));
  EXPECT_EQ(storage::read_file(*files_, "a/two", 10).value(), "x");
}

TEST_P(RealFiles, AnOpenFileKnowsThatItWasDeleted) {
  const auto file = files_->open("one", storage::OpenMode::create).value();
  ASSERT_TRUE(files_->rename("one", "two"));
  EXPECT_TRUE(file->has_name());
  ASSERT_TRUE(storage::replace_file(*files_, "two", "an old copy"));
  EXPECT_FALSE(file->has_name());
}

TEST_P(RealFiles, SendsAFileWithoutAName) {
  ASSERT_TRUE(storage::replace_file(*files_, "one", "content"));
  auto file = files_->open_to_send("one");
  ASSERT_TRUE(file) << file.error().text;
  ASSERT_TRUE(storage::replace_file(*files_, "one", "another"));
  ASSERT_TRUE(files_->remove("one"));
  EXPECT_EQ((*file)->size(), 7U);
  EXPECT_EQ((*file)->read(3, 100).value(), "tent");
  EXPECT_GE((*file)->descriptor(), 0);
  EXPECT_EQ(files_->open_to_send("one").error().code, Code::io);
  files_.reset();
  EXPECT_EQ((*file)->read(0, 3).value(), "con") << "the file stays open while the object exists";
}

TEST_P(RealFiles, ReturnsThePathForTheOperatingSystem) {
  EXPECT_EQ(files_->system_path("a/b").value(), (root_ / "deep" / "data" / "a" / "b").string());
}

TEST_P(RealFiles, MoveTheFilesOfALibraryIntoASnapshot) {
  const Bytes linked = some_bytes(storage::snapshot_chunk_size + 1, 3);
  const auto outside = root_ / "library";
  std::ofstream(outside, std::ios::binary) << linked;
  const auto task = [&](node::SnapshotWriter& writer) -> Result<> {
    EXPECT_TRUE(writer.begin("by_hand"));
    EXPECT_TRUE(writer.append("x"));
    const std::filesystem::path directory = writer.directory().value();
    EXPECT_TRUE(std::filesystem::is_empty(directory));
    std::ofstream(directory / "empty");
    std::filesystem::create_hard_link(outside, directory / "000001.sst");
    return {};
  };
  const auto written = storage::write_snapshot(*files_, "peer", {10}, "own", meta_at(3, 7), task);
  ASSERT_TRUE(written) << written.error().text;
  EXPECT_EQ(written->files, manifest_of({}, {{"000001.sst", linked}, {"by_hand", "x"}, {"empty", ""}}).files);
  auto reader = storage::open_snapshot(*files_, "peer", {{3}, {7}});
  ASSERT_TRUE(reader);
  const std::filesystem::path directory = (*reader)->directory().value();
  EXPECT_EQ(std::filesystem::file_size(directory / "000001.sst"), linked.size());
  EXPECT_EQ(std::filesystem::hard_link_count(outside), 3U) << "the library, the snapshot and the reader";
  EXPECT_EQ((*reader)->read("000001.sst", 0, linked.size()).value(), linked);
  std::fstream(outside, std::ios::in | std::ios::out | std::ios::binary) << "damage";
  EXPECT_EQ((*reader)->directory().error().code, Code::corrupt) << "the whole file is verified first";
}

TEST_P(RealFiles, KeepTheFoldersAndNamesOfALibrary) {
  namespace fs = std::filesystem;
  const auto task = [&](node::SnapshotWriter& writer) -> Result<> {
    const fs::path directory = writer.directory().value();
    fs::create_directories(directory / "a b" / "empty");
    for (const char* name : {"meta", ".hidden", "a b/c"}) std::ofstream(directory / name) << name;
    return {};
  };
  const auto written = storage::write_snapshot(*files_, "peer", {10}, "own", meta_at(3, 7), task);
  ASSERT_TRUE(written) << written.error().text;
  auto reader = storage::open_snapshot(*files_, "peer", {{3}, {7}}).value();
  EXPECT_EQ(reader->files(), (std::vector<std::string>{".hidden", "a b/c", "meta"}));
  EXPECT_EQ(reader->read("meta", 0, 100).value(), "meta");
  const fs::path directory = reader->directory().value();
  EXPECT_EQ(fs::file_size(directory / "a b" / "c"), 5U);
  EXPECT_TRUE(fs::is_empty(directory / "a b" / "empty"));
  EXPECT_EQ(std::ranges::distance(fs::directory_iterator(directory)), 3);
  reader.reset();
  EXPECT_EQ(files_->list("peer").value(), std::vector<std::string>{"snap-7-3"});
}

TEST_P(RealFiles, RefuseALinkToAFolderFromALibraryAndLeaveItsFiles) {
  std::filesystem::create_directory(root_ / "library");
  std::ofstream(root_ / "library" / "live");
  const auto task = [&](node::SnapshotWriter& writer) -> Result<> {
    std::filesystem::create_directory_symlink(root_ / "library", writer.directory().value() + "/linked");
    return {};
  };
  EXPECT_EQ(storage::write_snapshot(*files_, "peer", {10}, "own", meta_at(3, 7), task).error().code, Code::bad_request);
  EXPECT_TRUE(files_->list("peer").value().empty());
  EXPECT_TRUE(std::filesystem::exists(root_ / "library" / "live"));
}

TEST_P(RealFiles, StoreSnapshotsFromTheirCreationToTheirRemoval) {
  const Contents contents = some_contents(1);
  ASSERT_TRUE(save(*files_, "peer", meta_at(3, 7), contents));
  ASSERT_TRUE(fetch(*files_, "peer", manifest_of(meta_at(3, 9), contents), contents));
  const auto found = storage::find_snapshots(*files_, "peer");
  ASSERT_TRUE(found) << found.error().text;
  ASSERT_EQ(found->complete.size(), 2U);
  for (const auto& manifest : found->complete) {
    EXPECT_TRUE(storage::verify_snapshot(*files_, "peer", manifest));
    EXPECT_EQ(read_all(*files_, "peer", manifest.meta.last), contents);
    auto sending = storage::open_snapshot_to_send(*files_, "peer", manifest);
    ASSERT_TRUE(sending);
    EXPECT_EQ((*sending)[2]->read(0, 10'000'000).value(), contents.at("values"));
  }
  ASSERT_TRUE(storage::remove_snapshot(*files_, "peer", {{3}, {7}}));
  EXPECT_EQ(files_->list("peer").value(), std::vector<std::string>{"snap-9-3"});
  ASSERT_TRUE(storage::remove_all_snapshots(*files_, "peer"));
  EXPECT_FALSE(files_->exists("peer").value());
}

TEST_P(RealFiles, HoldsALockUntilItEnds) {
  ASSERT_TRUE(files_->lock("lock"));
  auto other = storage::RealFiles::make(loop_, root_ / "deep" / "data", storage::RealFiles::Method::thread);
  ASSERT_TRUE(other);
  EXPECT_EQ((*other)->lock("lock").error().code, Code::busy);
  files_.reset();
  EXPECT_TRUE((*other)->lock("lock"));
}

TEST_P(RealFiles, CanLockAFileThatItMayOnlyRead) {
  ASSERT_TRUE(files_->lock("lock"));
  auto other = storage::RealFiles::make(loop_, root_ / "deep" / "data", storage::RealFiles::Method::thread);
  ASSERT_TRUE(other);
  files_.reset();
  using std::filesystem::perms;
  constexpr perms all_may_read = perms::owner_read | perms::group_read | perms::others_read;
  std::filesystem::permissions(root_ / "deep" / "data" / "lock", all_may_read);
  for (auto place = root_ / "deep" / "data"; place != root_.parent_path(); place = place.parent_path()) {
    std::filesystem::permissions(place, perms::owner_all | perms::group_exec | perms::others_exec);
  }
  const int user = ::setfsuid(65'534);  // root may write every file
  const Result<> locked = (*other)->lock("lock");
  ::setfsuid(static_cast<uid_t>(user));
  EXPECT_TRUE(locked) << locked.error().text;
}

TEST_P(RealFiles, SaysWhyItCannotCreateTheLock) {
  using std::filesystem::perms;
  for (auto place = root_ / "deep" / "data"; place != root_.parent_path(); place = place.parent_path()) {
    std::filesystem::permissions(place, perms::owner_all | perms::group_exec | perms::others_exec);
  }
  std::filesystem::permissions(root_ / "deep" / "data", perms::owner_write, std::filesystem::perm_options::remove);
  const int user = ::setfsuid(65'534);
  const Result<> locked = files_->lock("lock");
  ::setfsuid(static_cast<uid_t>(user));
  ASSERT_FALSE(locked);
  EXPECT_TRUE(locked.error().text.contains("lock: open: Permission denied; let the user")) << locked.error().text;
}

TEST_P(RealFiles, WritesThroughTheCacheIfTheSectorsAreLargerThanABlockOfTheLog) {
  auto file = files_->open("f", storage::OpenMode::create);
  ASSERT_TRUE(file);
  pretended_sector_size = 8'192;
  const Result<> written = write(**file, 4'096, {piece_of(Bytes(4'096, 'x'))}, true);
  pretended_sector_size = 0;
  ASSERT_TRUE(written);
  for (const auto& open : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int flags = ::fcntl(std::stoi(open.path().filename()), F_GETFL);
    EXPECT_EQ(flags & O_DIRECT, 0) << open.path();
  }
}

TEST_P(RealFiles, CanBeDestroyedDuringAWrite) {
  auto file = files_->open("f", storage::OpenMode::create);
  ASSERT_TRUE(file);
  bool is_told = false;
  (*file)->write(0, {piece_of(Bytes(1 << 20, 'x'))}, true, [&](Result<>) { is_told = true; });
  file->reset();
  files_.reset();
  bool is_done = false;
  loop_.post([&] { is_done = true; });
  loop_.run_until([&] { return is_done; });
  EXPECT_FALSE(is_told);
  EXPECT_EQ(std::filesystem::file_size(root_ / "deep" / "data" / "f"), 1U << 20) << "the file was completed anyway";
}

TEST_P(RealFiles, DoesNotOpenAFileWhileTheKernelStillWritesToIt) {
  auto file = files_->open("f", storage::OpenMode::create);
  ASSERT_TRUE(file);
  ASSERT_TRUE(write(**file, 0, {piece_of(Bytes(4096, 'x'))}, true));
  if (GetParam() == storage::RealFiles::Method::io_uring) {
    EXPECT_EQ(files_->open("f", storage::OpenMode::read_write).error().code, Code::busy);
  }
  file->reset();
  EXPECT_TRUE(files_->open("f", storage::OpenMode::read_write));
  auto again = files_->open("f", storage::OpenMode::read_write);
  (*again)->write(0, {piece_of(Bytes(4096, 'y'))}, true, [](Result<>) {});
  again->reset();
  files_.reset();  // while the completion waits in the loop
  auto files = storage::RealFiles::make(loop_, root_ / "deep" / "data", GetParam());
  ASSERT_TRUE(files);
  EXPECT_TRUE((*files)->open("f", storage::OpenMode::read_write));
  files->reset();
}

TEST_P(RealFiles, ReportsAFailedWrite) {
  auto made = files_->open("f", storage::OpenMode::create);
  ASSERT_TRUE(made);
  auto file = files_->open("f", storage::OpenMode::read);
  ASSERT_TRUE(file);
  for (const std::size_t size : {100U, 4096U}) {
    const auto outcome = write(**file, 0, {piece_of(Bytes(size, 'x'))}, true);
    ASSERT_FALSE(outcome);
    EXPECT_EQ(outcome.error().code, Code::io);
    EXPECT_NE(outcome.error().text.find("data/f: write: "), std::string::npos) << outcome.error().text;
  }
}

TEST_P(RealFiles, StoreALogWithManySegmentsAndRestarts) {
  auto options = small_log();
  std::uint64_t last = 0;
  for (int life = 0; life < 4; ++life) {
    auto worker = std::make_unique<ThreadWorker>(loop_);
    auto opened = storage::Wal::open(loop_, *worker, *files_, options);
    ASSERT_TRUE(opened) << opened.error().text;
    std::size_t answered = 0;
    std::size_t wanted = 0;
    const auto done = [&](Result<> result) {
      EXPECT_TRUE(result) << result.error().text;
      ++answered;
    };
    if (life == 0) {
      ++wanted;
      opened->wal->start_group(group_a, {}, {}, {.term = {1}, .vote = {}}, done);
    } else {
      ASSERT_EQ(opened->groups.at(group_a).entries.size(), last);
      EXPECT_EQ(opened->groups.at(group_a).entries.back().payload(), Bytes(3000, 'x'));
    }
    auto log = opened->wal->log_of(group_a);
    for (int i = 0; i < 60; ++i, ++wanted) {
      ++last;
      log->write({.id = {}, .entries = {entry(group_a, 1, last, Bytes(3000, 'x'))}},
                 i % 7 == 0 ? node::Durability::buffered : node::Durability::durable, done);
      if (i % 3 == 0) loop_.run_until([&] { return answered == wanted + 1; });
    }
    loop_.run_until([&] { return answered == wanted; });
    log.reset();
    opened->wal.reset();
    worker.reset();  // its task uses the Files
    // The lock belongs to the Files object. A new process has a new one.
    files_.reset();
    auto files = storage::RealFiles::make(loop_, root_ / "deep" / "data", GetParam());
    ASSERT_TRUE(files);
    files_ = std::move(*files);
  }
}

INSTANTIATE_TEST_SUITE_P(By, RealFiles,
                         testing::Values(storage::RealFiles::Method::io_uring, storage::RealFiles::Method::thread),
                         [](const auto& method) {
                           return method.param == storage::RealFiles::Method::thread ? "Thread" : "IoUring";
                         });

TEST(RealFilesChoice, IsReported) {
  RealLoop loop;
  const auto root = std::filesystem::temp_directory_path() / "zraft_real_files_choice";
  auto files = storage::RealFiles::make(loop, root);
  ASSERT_TRUE(files) << files.error().text;
  EXPECT_TRUE((*files)->method().starts_with("io_uring") || (*files)->method().starts_with("a thread with pwritev"));
  std::filesystem::remove_all(root);
}

TEST_P(RealFiles, AThreadWritesWhereACallOfIoUringIsForbidden) {
  for (const int call : {SYS_io_uring_setup, SYS_io_uring_enter, SYS_io_uring_register}) {
    const bool has_run = run_with_forbidden_call(static_cast<std::uint32_t>(call), [this] {
      const auto files = storage::RealFiles::make(loop_, root_ / "other");
      ASSERT_TRUE(files) << files.error().text;
      EXPECT_TRUE((*files)->method().starts_with("a thread with pwritev")) << (*files)->method();
    });
    if (!has_run) GTEST_SKIP() << "this system has no seccomp";
  }
}

}  // namespace
}  // namespace zraft::test
