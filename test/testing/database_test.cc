// SPDX-License-Identifier: Apache-2.0
//
// The database of examples/sqlite without a cluster: no SQL of a client can make members differ or stop them, and a
// disk that fails does stop the member.
#include "examples/sqlite/database.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <csignal>
#include <filesystem>
#include <fstream>

namespace {

// Gives a snapshot task, and then restore(), a real directory.
class Folder final : public zraft::SnapshotWriter, public zraft::SnapshotReader {
 public:
  explicit Folder(std::string path) : path_(std::move(path)) { std::filesystem::create_directories(path_); }
  zraft::Result<std::string> directory() override { return path_; }
  zraft::Result<> begin(const std::string& /*file*/) override { return unused(); }
  zraft::Result<> append(zraft::BytesView /*bytes*/) override { return unused(); }
  [[nodiscard]] std::vector<std::string> files() const override { return {}; }
  zraft::Result<std::uint64_t> size(const std::string& /*file*/) override { return unused(); }
  zraft::Result<zraft::Bytes> read(const std::string& /*file*/, std::uint64_t /*offset*/,
                                   std::size_t /*length*/) override {
    return unused();
  }

 private:
  static std::unexpected<zraft::Error> unused() { return zraft::fail(zraft::Code::unsupported, "not used"); }
  std::string path_;
};

// Puts the number of each repetition in place of '#'.
std::string repeated(const std::string& part, int count) {
  std::string all;
  for (int number = 1; number <= count; ++number)
    all += std::string(part).replace(part.find('#'), 1, std::to_string(number));
  return all;
}

class SqliteExample : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    reopen();
    ASSERT_EQ(apply("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO t VALUES (1, 'a')"), "ok");
    ASSERT_TRUE(database_->commit("first"));
  }
  void TearDown() override {
    database_.reset();
    std::filesystem::remove_all(directory_);
  }
  void reopen() {
    database_ = std::make_unique<Database>();
    ASSERT_TRUE(database_->open({.directory = directory_}));
  }
  std::string apply(const std::string& sql) {
    const zraft::Applied applied = database_->apply({.index = {}, .time = {}, .data = sql});
    return applied.failure ? "failure: " + applied.failure->text : applied.result;
  }
  std::string query(const std::string& sql) { return database_->query(sql).value().result; }

  std::string directory_ = ::testing::TempDir() + "zraft-sqlite-XXXXXX";
  std::unique_ptr<Database> database_;
};

TEST_F(SqliteExample, AFailingCommandHasNoEffectAndKeepsItsBatch) {
  EXPECT_EQ(apply("INSERT INTO t(v) VALUES ('b') RETURNING id"), "ok\n2");
  for (const std::string& wrong : std::vector<std::string>{
           "nonsense",
           "INSERT OR FAIL INTO t VALUES (7, 'x'), (1, 'x')",
           "INSERT OR ROLLBACK INTO t VALUES (1, 'x')",
           "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT RAISE(ROLLBACK, 'no'); END; INSERT INTO t(v) VALUES (1)",
           "INSERT INTO t VALUES ('text', 1)",
           "COMMIT",
           "ROLLBACK",
           "RELEASE one",
           "DELETE FROM ZRAFT_BOOKMARK",
           "DROP TABLE zraft_bookmark",
           "ALTER TABLE zraft_bookmark RENAME TO other",
           "INSERT INTO t(v) SELECT bookmark FROM zraft_bookmark",
           "CREATE TRIGGER r AFTER INSERT ON zraft_bookmark BEGIN DELETE FROM t; END",
           "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM zraft_bookmark; END; INSERT INTO t(v) VALUES (1)",
           "ATTACH '" + directory_ + "/other' AS other",
           "VACUUM INTO '" + directory_ + "/other'",
           "PRAGMA case_sensitive_like = 1",
           "SELECT * FROM pragma_database_list",
           "SELECT * FROM dbstat",
           "CREATE TEMP TABLE u(a)",
           "CREATE VIEW temp.u AS SELECT 1",
           "CREATE TEMP TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END",
           "CREATE TRIGGER temp.r AFTER INSERT ON main.t BEGIN SELECT 1; END",
           "UPDATE t SET v = random()",
           "UPDATE t SET v = datetime('now')",
           "UPDATE t SET v = total_changes()",
           "CREATE TABLE u(a DEFAULT CURRENT_TIMESTAMP); INSERT INTO u DEFAULT VALUES",
           "INSERT INTO t VALUES (9223372036854775807, 1), (NULL, 2)",
           "UPDATE sqlite_sequence SET seq = 9223372036854775807",
           "UPDATE sqlite_sequence SET rowid = 9223372036854775807",
           "INSERT INTO t(v) VALUES (zeroblob(900000000))",
           "WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) INSERT INTO t(v) SELECT zeroblob(1900000) FROM n",
           "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT zeroblob(1900000) FROM n ORDER BY i",
           "CREATE INDEX i ON t(\"b\")",
           "CREATE INDEX i ON t(true); ALTER TABLE t ADD COLUMN true",
           "EXPLAIN SELECT * FROM t",
           "VALUES (hex(fts3_tokenizer('simple')))",
           "CREATE TABLE m(id INTEGER PRIMARY KEY, bookmark BLOB); INSERT INTO m SELECT * FROM zraft_bookmark",
           "CREATE VIEW u AS SELECT 1",
           "WITH a0 AS (SELECT 1)" + repeated(", a# AS (SELECT * FROM a0)", 300) + " SELECT 1",
           "SELECT CASE" + repeated(" WHEN length(hex(zeroblob(990000 - #))) = 1 THEN 1", 1'000) + " END",
           "SELECT hex(zeroblob(600000))",
           "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) UPDATE t SET v = (SELECT max(i) FROM n)"}) {
    const std::string answer = apply("UPDATE t SET v = 'lost'; " + wrong);
    EXPECT_TRUE(answer.starts_with("error: ")) << wrong << ": " << answer;
  }
  EXPECT_EQ(apply("ALTER TABLE t RENAME TO u; CREATE INDEX i ON u(v); CREATE TABLE w(a); DROP TABLE w"), "ok");
  ASSERT_TRUE(database_->commit("second"));
  reopen();
  EXPECT_EQ(query("SELECT * FROM u ORDER BY id"), "ok\n1|a\n2|b");
  EXPECT_EQ(database_->bookmark(), "second");
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/other"));
}

TEST_F(SqliteExample, TheResultsDoNotDependOnTheBatchesOrThePages) {
  EXPECT_EQ(apply("UPDATE t SET v = length(printf('%.*c', 1500000, 'x') || 'y')"), "ok");
  apply("UPDATE t SET v = length(printf('%.*c', 3000000, 'x'))");
  const std::string before = apply("SELECT v FROM t");
  EXPECT_TRUE(apply("INSERT OR ROLLBACK INTO t VALUES (1, 'x')").starts_with("error: "));
  EXPECT_EQ(apply("SELECT v FROM t"), before);
  EXPECT_TRUE(apply("SELECT rootpage FROM sqlite_master").starts_with("error: "));
  EXPECT_EQ(apply("CREATE TABLE u(rootpage); INSERT INTO u VALUES (1); SELECT * FROM u"), "ok\n1");
}

// Some versions of SQLite report these indexes as corrupt.
TEST_F(SqliteExample, AnIndexThatDisagreesWithItsTableIsNoFailure) {
  for (const char* sql :
       {"CREATE TABLE u(a); CREATE INDEX i ON u(json_array(a)); INSERT INTO u VALUES (json('{}'))",
        "DELETE FROM u WHERE rowid = 1", "DROP TABLE u; CREATE TABLE u(a); INSERT INTO u VALUES (1)",
        "ALTER TABLE u ADD COLUMN b REAL DEFAULT 9007199254740993; CREATE INDEX i ON u(b)", "UPDATE u SET a = 2",
        "DELETE FROM u WHERE a = 2", "CREATE TABLE w(a, b); CREATE INDEX j ON w(a) WHERE json_array(a) = '[{}]'",
        "INSERT INTO w VALUES (json('{}'), 1), (2, 2); DELETE FROM w WHERE rowid = 1",
        "SELECT b FROM w INDEXED BY j WHERE json_array(a) = '[{}]'"}) {
    EXPECT_FALSE(apply(sql).starts_with("failure")) << sql;
  }
  EXPECT_TRUE(database_->commit("second"));
  EXPECT_EQ(query("SELECT * FROM t"), "ok\n1|a");
  EXPECT_EQ(query("SELECT * FROM w"), "ok\n2|2");
}

TEST_F(SqliteExample, ADamagedIndexIsAFailure) {
  ASSERT_EQ(apply("CREATE INDEX i ON t(v); INSERT INTO t VALUES (2, 'b')"), "ok");
  ASSERT_TRUE(database_->commit("second"));
  const int page = std::stoi(query("SELECT rootpage FROM sqlite_master WHERE name = 'i'").substr(3));
  database_.reset();
  constexpr int count_of_cells = 4;
  std::fstream(directory_ + "/state.db").seekp((page - 1) * 4096 + count_of_cells).put(1);
  reopen();
  EXPECT_TRUE(apply("DELETE FROM t WHERE id = 2").starts_with("failure: "));
}

// SQLite reports a table that has run out of keys with the error code of a full disk.
TEST_F(SqliteExample, ATableWithoutAFurtherKeyIsAnAnswer) {
  EXPECT_EQ(apply("CREATE UNIQUE INDEX i ON t(v); INSERT OR IGNORE INTO t VALUES (9223372036854775807, 'a')"), "ok");
  EXPECT_TRUE(apply("INSERT INTO t(v) VALUES ('b')").starts_with("error: "));
  EXPECT_EQ(apply("INSERT INTO t VALUES (2, 'c')"), "ok");
  ASSERT_TRUE(database_->commit("second"));
  EXPECT_EQ(query("SELECT * FROM t ORDER BY id"), "ok\n1|a\n2|c");
  EXPECT_EQ(query("SELECT seq FROM sqlite_sequence"), "ok\n9223372036854775807");
}

TEST_F(SqliteExample, AQueryCannotWrite) {
  for (const std::string& wrong : std::vector<std::string>{"SELECT 1; DELETE FROM t", "BEGIN", "CREATE TABLE u(a)",
                                                           "VACUUM", "VACUUM INTO '" + directory_ + "/other'"}) {
    EXPECT_TRUE(query(wrong).starts_with("error: ")) << wrong;
  }
  EXPECT_EQ(query("SELECT * FROM t"), "ok\n1|a");
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/other"));
}

TEST_F(SqliteExample, ASnapshotIsFrozenWhileBatchesAreCommittedAndSynced) {
  zraft::Result<zraft::SnapshotTask> task = database_->snapshot();
  ASSERT_TRUE(task);
  EXPECT_EQ(apply("DELETE FROM t"), "ok");
  ASSERT_TRUE(database_->commit("second"));
  EXPECT_TRUE(database_->sync());
  Folder folder(directory_ + "/snapshot");
  ASSERT_TRUE((*task)(folder));
  ASSERT_TRUE(database_->restore(folder));
  EXPECT_EQ(query("SELECT * FROM t"), "ok\n1|a");
  EXPECT_EQ(database_->bookmark(), "first");
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory_ + "/snapshot"), {}), 1);
}

TEST_F(SqliteExample, ADiskThatTakesNoMoreIsAFailureAndNoResult) {
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  const rlimit small{.rlim_cur = 1'000'000, .rlim_max = before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  const std::string beyond_the_cache =
      apply("INSERT INTO t(v) SELECT zeroblob(1900000) FROM (VALUES (1), (2), (3), (4), (5))");
  reopen();
  const std::string in_the_cache = apply("INSERT INTO t(v) VALUES (zeroblob(1200000))");
  const zraft::Result<> committed = database_->commit("second");
  setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  EXPECT_TRUE(beyond_the_cache.starts_with("failure: ")) << beyond_the_cache;
  EXPECT_EQ(in_the_cache, "ok");
  EXPECT_FALSE(committed);
  reopen();
  EXPECT_EQ(database_->bookmark(), "first");
  EXPECT_EQ(query("SELECT count(*) FROM t"), "ok\n1");
}

}  // namespace
