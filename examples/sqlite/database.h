// SPDX-License-Identifier: Apache-2.0
//
// An SQLite database as a replicated state machine. A command is SQL that takes effect completely or not at all, and a
// query is SQL that only reads. The answer is "ok" and a line for each row, or "error: " and the reason.
//
// It refuses the SQL that is known to give the members different data, or to stop all of them:
// - transactions, PRAGMA, ATTACH, EXPLAIN, views, temporary and virtual tables, sqlite_master, zraft_bookmark
// - random(), the date functions, and last_insert_rowid(); use RETURNING to get a rowid
// - a row with the largest rowid, after which SQLite would choose rowids at random
// - ALTER TABLE beside the words true, false, rowid or oid: a column of that name would change what an index means
// - a command that exceeds a limit of steps, selects, function calls, columns, bytes or disk space
// A statement within these limits may still run for hours. So this is not a sandbox for SQL from strangers.
#pragma once

#include <sqlite3.h>
#include <zraft/zraft.h>

#include "space_limits.h"

class Database final : public zraft::DiskStateMachine {
 public:
  zraft::Result<> open(const zraft::MachinePlace& place) override {
    db_ = connect(path_ = place.directory + "/state.db");
    // These functions would give each member another result. Replacing them also covers the defaults of columns.
    for (const char* name : {"random", "randomblob", "date", "time", "datetime", "julianday", "unixepoch", "strftime",
                             "timediff", "current_date", "current_time", "current_timestamp", "changes",
                             "total_changes", "last_insert_rowid", "sqlite_version", "fts3_tokenizer"}) {
      const auto refuse = [](sqlite3_context* call, int, sqlite3_value**) {
        sqlite3_result_error(call, "the result of a function would differ between members: pass a value instead", -1);
      };
      for (const int arguments : {-1, 0, 1, 2}) {
        sqlite3_create_function(db_.get(), name, arguments, SQLITE_UTF8, nullptr, refuse, nullptr, nullptr);
      }
    }
    sqlite3_limit(db_.get(), SQLITE_LIMIT_COLUMN, 200);  // with the limit of a value, it bounds the memory of a row
    sqlite3_db_config(db_.get(), SQLITE_DBCONFIG_DQS_DDL, 0, nullptr);  // "b" must not be a text now and a column later
    sqlite3_drop_modules(db_.get(), nullptr);  // some virtual tables show the file or the connection
    sqlite3_set_authorizer(db_.get(), authorize, this);
    const auto on_steps = [](void* self) { return ++static_cast<Database*>(self)->steps_ > 10'000 ? 1 : 0; };
    sqlite3_progress_handler(db_.get(), 10'000, on_steps, this);  // ends an endless command
    const auto on_row = [](void* self, int, const char*, const char*, sqlite3_int64 rowid) {
      if (rowid == INT64_MAX) static_cast<Database*>(self)->has_last_rowid_ = true;  // the next one would be random
    };
    sqlite3_update_hook(db_.get(), on_row, this);
    return run(db_,
               "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 67108864;"
               "CREATE TABLE IF NOT EXISTS zraft_bookmark(id INTEGER PRIMARY KEY, bookmark BLOB)");
  }

  zraft::Result<zraft::Bytes> bookmark() override {
    const Statement select = prepare("SELECT bookmark FROM zraft_bookmark");
    const int status = sqlite3_step(select.get());
    if (status != SQLITE_ROW) return status == SQLITE_DONE ? zraft::Result<zraft::Bytes>() : failure(db_);
    const auto* bytes = static_cast<const char*>(sqlite3_column_blob(select.get(), 0));
    return zraft::Bytes(bytes, bytes + sqlite3_column_bytes(select.get(), 0));
  }

  zraft::Applied apply(const zraft::Command& command) override {
    zraft::Result<> status = run(db_, is_in_transaction() ? "SAVEPOINT one" : "BEGIN; SAVEPOINT one");
    const auto answer = status ? execute(command.data, Caller::command) : zraft::fail(status);
    if (!answer) return {.result = {}, .failure = answer.error()};
    if (answer->starts_with("ok")) {
      batch_.emplace_back(command.data);
      status = run(db_, "RELEASE one");
    } else if (is_in_transaction()) {
      status = run(db_, "ROLLBACK TO one; RELEASE one");
    } else {  // a statement such as INSERT OR ROLLBACK has also undone the earlier commands of the batch
      status = run(db_, "BEGIN");
      for (const zraft::Bytes& sql : batch_) status = status ? repeat(sql) : status;
    }
    return status ? zraft::Applied{*answer} : zraft::Applied{.result = {}, .failure = status.error()};
  }

  zraft::Applied expire(zraft::raft::Index /*index*/, zraft::SessionId /*session*/) override { return {}; }

  zraft::Result<> commit(zraft::BytesView bookmark) override {
    batch_.clear();
    const Statement store = prepare("REPLACE INTO zraft_bookmark VALUES (1, ?)");
    sqlite3_bind_blob64(store.get(), 1, bookmark.data(), bookmark.size(), SQLITE_STATIC);
    if (sqlite3_step(store.get()) != SQLITE_DONE) return failure(db_);
    return is_in_transaction() ? run(db_, "COMMIT") : zraft::Result<>();
  }

  // Syncs the WAL. Commits that have left it are durable, because SQLite syncs the database before it reuses the WAL.
  zraft::Result<> sync() override {
    sqlite3_file* wal = nullptr;
    sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&wal));
    const bool is_synced = wal && wal->pMethods && wal->pMethods->xSync(wal, SQLITE_SYNC_FULL) == SQLITE_OK;
    return is_synced ? zraft::Result<>() : zraft::fail(zraft::Code::io, "cannot sync the WAL of " + path_);
  }

  zraft::Result<zraft::Queried> query(zraft::BytesView sql) const override {
    const auto answer = execute(sql, Caller::query);
    return answer ? zraft::Result<zraft::Queried>(zraft::Queried{*answer}) : zraft::fail(answer);
  }

  zraft::Result<zraft::SnapshotTask> snapshot() override {
    Connection frozen = connect(path_);  // its transaction sees no later commit, and delays none
    if (auto begun = run(frozen, "BEGIN; SELECT id FROM zraft_bookmark"); !begun) return zraft::fail(begun);
    return [frozen = std::move(frozen)](zraft::SnapshotWriter& writer) -> zraft::Result<> {
      const auto directory = writer.directory();
      if (!directory) return zraft::fail(directory);
      const Connection file = connect(*directory + "/state.db");
      const auto copied = copy(frozen, file);
      return copied ? run(file, "PRAGMA journal_mode = DELETE") : copied;  // so that a reader creates no WAL
    };
  }

  zraft::Result<> restore(zraft::SnapshotReader& reader) override {
    const auto directory = reader.directory();
    return directory ? copy(connect(*directory + "/state.db", SQLITE_OPEN_READONLY), db_) : zraft::fail(directory);
  }

 private:
  using Connection = std::unique_ptr<sqlite3, int (*)(sqlite3*)>;
  using Statement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;
  enum class Caller { self, command, query };
  static constexpr std::int64_t pages_max = SpaceLimits::bytes_max / 4096;  // that a command may add
  static constexpr int nesting_max = 250;

  // After an error, the first use of the connection or statement fails.
  static Connection connect(const std::string& path, int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE) {
    sqlite3* db = nullptr;
    sqlite3_open_v2(path.c_str(), &db, flags, SpaceLimits::vfs());
    return {db, sqlite3_close};
  }
  Statement prepare(const char* sql) const {
    sqlite3_stmt* statement = nullptr;
    sqlite3_prepare_v2(db_.get(), sql, -1, &statement, nullptr);
    return {statement, sqlite3_finalize};
  }
  static std::unexpected<zraft::Error> failure(const Connection& db) {
    const zraft::Code code = sqlite3_errcode(db.get()) == SQLITE_FULL ? zraft::Code::no_space : zraft::Code::io;
    return zraft::fail(code, std::string("SQLite: ") + sqlite3_errmsg(db.get()));
  }
  static zraft::Result<> run(const Connection& db, const char* sql) {
    return sqlite3_exec(db.get(), sql, nullptr, nullptr, nullptr) == SQLITE_OK ? zraft::Result<>() : failure(db);
  }
  static zraft::Result<> copy(const Connection& from, const Connection& to) {
    sqlite3_backup* backup = sqlite3_backup_init(to.get(), "main", from.get(), "main");
    const bool is_done = backup != nullptr && sqlite3_backup_step(backup, -1) == SQLITE_DONE;
    return sqlite3_backup_finish(backup) == SQLITE_OK && is_done ? zraft::Result<>() : failure(to);
  }
  bool is_in_transaction() const { return sqlite3_get_autocommit(db_.get()) == 0; }

  zraft::Result<> repeat(const zraft::Bytes& sql) const {
    const auto answer = execute(sql, Caller::command);
    if (!answer) return zraft::fail(answer);
    return answer->starts_with("ok") ? zraft::Result<>()
                                     : zraft::fail(zraft::Code::io, "at its repetition: " + *answer);
  }

  // Runs the SQL of a client. A mistake in it is an answer, the same at all members. A problem of this member is not.
  zraft::Result<zraft::Bytes> execute(zraft::BytesView sql, Caller caller) const {
    if (count_words(sql, "select") > nesting_max) return "error: it has over 250 times the word SELECT";
    for (const char* table :
         {"zraft_bookmark", "sqlite_master", "sqlite_schema"}) {  // their rows differ between members
      if (caller == Caller::command && count_words(sql, table) > 0) return "error: it names " + std::string(table);
    }
    zraft::Bytes rows = "ok";
    const auto add_row = [](void* to, int count, char** values, char** names) {
      if (count == 8 && names[1] == std::string_view("opcode")) return 1;  // EXPLAIN shows pages of this member
      zraft::Bytes& text = *static_cast<zraft::Bytes*>(to);
      for (int i = 0; i < count; ++i) text.append(i == 0 ? "\n" : "|").append(values[i] ? values[i] : "NULL");
      return text.size() > 1'000'000 ? 1 : 0;
    };
    const auto used = used_pages();
    if (!used) return zraft::fail(used);
    if (auto limited = set_limits(*used + pages_max, 2'000'000); !limited) return zraft::fail(limited);
    caller_ = caller, sql_ = sql, has_last_rowid_ = false, calls_ = steps_ = 0;
    SpaceLimits::is_disk_full = false, SpaceLimits::temporary_bytes = 0;
    const int status = sqlite3_exec(db_.get(), std::string(sql).c_str(), add_row, &rows, nullptr);
    caller_ = Caller::self, steps_ = 0;
    const std::unexpected<zraft::Error> problem = failure(db_);
    const std::string mistake = std::string("error: ") + sqlite3_errmsg(db_.get());
    if (auto lifted = set_limits(INT32_MAX, INT32_MAX); !lifted) return zraft::fail(lifted);
    if (is_own_problem(status) && !(status == SQLITE_CORRUPT && has_sound_pages())) return problem;
    if (SpaceLimits::is_disk_full) return problem;
    const auto used_now = used_pages();
    if (!used_now) return zraft::fail(used_now);
    if (status == SQLITE_FULL || *used_now > *used + pages_max)
      return "error: it needs over 256 MiB, or has no key left";
    if (has_last_rowid_) return "error: the largest rowid is reserved";
    if (status == SQLITE_ABORT) return "error: the answer is of EXPLAIN, or larger than 1 MB: add a LIMIT";
    return status == SQLITE_OK ? rows : mistake;
  }

  static bool is_own_problem(int status) {
    const auto is_any = [status](auto... codes) { return ((status == codes) || ...); };
    return is_any(SQLITE_IOERR, SQLITE_NOMEM, SQLITE_CANTOPEN, SQLITE_CORRUPT, SQLITE_NOTADB, SQLITE_BUSY,
                  SQLITE_READONLY, SQLITE_PERM, SQLITE_PROTOCOL);
  }

  // Some expressions give an index other keys than its table expects, at all members alike, and SQLite calls that
  // corrupt too. It then allows no further write in this transaction.
  bool has_sound_pages() const {
    if (is_in_transaction() && !run(db_, "ROLLBACK")) return false;
    const Statement check = prepare("PRAGMA quick_check(1)");
    const int status = sqlite3_step(check.get());
    if (status != SQLITE_ROW) return check != nullptr && !is_own_problem(status);
    return *sqlite3_column_text(check.get(), 0) != '*';  // the report on damaged pages begins like this
  }

  static int count_words(zraft::BytesView sql, std::string_view word) {
    const auto is_letter = [sql](std::size_t at) {
      return at < sql.size() && (sql[at] | 32) >= 'a' && (sql[at] | 32) <= 'z';
    };
    int count = 0;
    for (std::size_t at = 0; at + word.size() <= sql.size(); ++at) {
      if (!is_letter(at - 1) && !is_letter(at + word.size())) {
        count += sqlite3_strnicmp(&sql[at], word.data(), static_cast<int>(word.size())) == 0 ? 1 : 0;
      }
    }
    return count;
  }

  // The size of the file differs between members, but not by how much a command lets this number grow.
  zraft::Result<std::int64_t> used_pages() const {
    const Statement all = prepare("PRAGMA page_count"), free = prepare("PRAGMA freelist_count");
    if (sqlite3_step(all.get()) != SQLITE_ROW || sqlite3_step(free.get()) != SQLITE_ROW) return failure(db_);
    return sqlite3_column_int64(all.get(), 0) - sqlite3_column_int64(free.get(), 0);
  }

  zraft::Result<> set_limits(std::int64_t pages, int value_bytes) const {
    sqlite3_limit(db_.get(), SQLITE_LIMIT_LENGTH, value_bytes);
    return run(db_, ("PRAGMA max_page_count = " + std::to_string(pages)).c_str());
  }

  // SQL of clients must not end the transaction, touch the bookmark, or keep anything outside the database.
  static int authorize(void* user, int action, const char* first, const char* second, const char* schema,
                       const char* trigger) {
    const Database& self = *static_cast<Database*>(user);
    const Caller caller = self.caller_;
    if (caller == Caller::self) return SQLITE_OK;
    const auto is = [](const char* name, const char* other) { return sqlite3_stricmp(name, other) == 0; };
    const auto is_any = [action](auto... actions) { return ((action == actions) || ...); };
    const bool reads = is_any(SQLITE_SELECT, SQLITE_READ, SQLITE_FUNCTION, SQLITE_RECURSIVE);
    // Each call may keep a large value in memory, and each trigger or view takes a part of the stack.
    const bool is_call = action == SQLITE_FUNCTION || (trigger != nullptr && action != SQLITE_READ);
    // A new column with such a name would change the meaning of an index, which SQLite then takes for damaged.
    const auto has_any = [&self](auto... words) { return (count_words(self.sql_, words) + ...) > 0; };
    const bool is_denied = is(first, "zraft_bookmark") || is(second, "zraft_bookmark") ||
                           (caller == Caller::query && !reads) || (is_call && ++self.calls_ > nesting_max) ||
                           is_any(SQLITE_TRANSACTION, SQLITE_SAVEPOINT, SQLITE_ATTACH, SQLITE_PRAGMA, SQLITE_ANALYZE) ||
                           action == SQLITE_CREATE_VIEW ||
                           (action == SQLITE_ALTER_TABLE && has_any("true", "false", "rowid", "oid")) ||
                           (action == SQLITE_INSERT && (is(schema, "temp") || is(first, "sqlite_sequence"))) ||
                           (action == SQLITE_UPDATE && is(first, "sqlite_sequence") && !is(second, "name"));
    return is_denied ? SQLITE_DENY : SQLITE_OK;
  }

  std::string path_;
  Connection db_{nullptr, sqlite3_close};
  std::vector<zraft::Bytes> batch_;  // the commands that have succeeded since the last commit
  mutable Caller caller_ = Caller::self;
  mutable zraft::BytesView sql_;
  mutable int calls_ = 0, steps_ = 0;
  mutable bool has_last_rowid_ = false;
};
