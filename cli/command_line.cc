// SPDX-License-Identifier: Apache-2.0
//
// Parses the command line with CLI11. Its exceptions are caught here.
#include "cli/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <functional>
#include <set>
#include <utility>

#include "cli/backup_all.h"
#include "cli/bench.h"
#include "cli/certs.h"
#include "cli/dates.h"
#include "cli/details.h"
#include "cli/help_text.h"
#include "cli/literal_words.h"
#include "cli/number_range.h"
#include "cli/recover.h"
#include "cli/role.h"
#include "cli/store.h"
#include "cli/transaction_words.h"
#include "zraft/net/address.h"

namespace zraft::cli {
namespace {

constexpr const char* about =
    "Read and write keys, manage groups and their members, and inspect and repair the data of stopped nodes.";
constexpr const char* statuses =
    "Exit status:\n"
    "  0  success\n"
    "  1  the key does not exist, a condition does not hold, or a group is not healthy\n"
    "  2  invalid usage\n"
    "  3  no node or leader found before the timeout; or a change of members is not finished\n"
    "  4  no answer to a write: it may or may not have been applied\n"
    "  5  refused or failed; the message says why, and whether earlier steps have taken effect\n"
    "  6  the inspected data is damaged\n"
    "Put arguments that begin with a dash after `--`: zraft put -- KEY -VALUE";

std::vector<Task> all_tasks() {
  return {{"Read and write keys", {"put", "get", "del", "cas", "txn", "scan", "count", "watch"}},
          {"Coordinate programs", {"session", "lock", "elect"}},
          {"Look at a cluster", {"health", "status", "groups", "members", "top", "why", "bench"}},
          {"Manage groups", {"create", "store", "upgrade", "transfer", "destroy"}},
          {"Change members",
           {"add", "remove", "replace", "promote", "demote", "prioritize", "set-members", "delete-copy", "spares"}},
          {"Back up and repair", {"backup", "restore", "recover", "snapshot", "log"}},
          {"Secure a cluster", {"certs", "role"}}};
}

constexpr const char* no_key = "the key must not be empty";
constexpr double timeout_max = 86'400;

// The parsed arguments, before they are converted to a Command.
struct Words {
  std::vector<std::string> hosts;
  std::string group = "kv";
  double timeout = 5;
  std::string output = "table";
  std::string key;
  std::vector<std::string> values;
  std::vector<std::string> peers;
  std::vector<std::string> old_peers;
  std::vector<std::string> new_peers;
  bool is_learner = false;
  std::uint32_t priority = 1;
  Recover recover;
  bool is_dry_run = false;  // accepted by recover, where it is the default
  bool is_forced = false;
  bool is_only_if_needed = false;
  std::optional<std::uint64_t> id;
  Inspect inspect;
  std::vector<std::string> files;
  Backup backup;  // also for restore
  BackupAll backup_all;
  Archive archive;
  BackupInspect backup_inspect;
  Restore restore;
  std::string backend = "memory";
  std::string revisions = "index";
  ConfigureStore store;
  bool is_stale = false;
  double staleness_max = 0;
  bool is_absent = false;
  std::uint64_t limit = 0;
  Bench bench;
  bool is_prefix = false;
  bool is_once = false;
  double session_timeout = 10;
  double wait = 0;
  std::vector<std::string> command;
  net::TlsFiles tls;
  std::string tls_identity = "node";
  std::string spares_change;
  CreateCertificates certificates;
  ChangeRole role;
};

net::ReadChoice reading_of(const Words& words) {
  if (words.is_stale) return net::Consistency::stale;
  if (words.staleness_max == 0) return {};
  return net::ReadChoice::within(Duration::milliseconds(static_cast<std::int64_t>(words.staleness_max * 1000)));
}

std::string trimmed(const std::string& word) {
  constexpr const char* blanks = " \t\r\n";
  const std::size_t begin = word.find_first_not_of(blanks);
  return begin == std::string::npos ? std::string() : word.substr(begin, word.find_last_not_of(blanks) + 1 - begin);
}

// People type a blank after the commas of a list, and files from Windows leave a return at its end. No address and no
// name contains either.
void trim(Words& words) {
  for (auto* list : {&words.hosts, &words.peers, &words.old_peers, &words.new_peers}) {
    std::ranges::transform(*list, list->begin(), trimmed);
    std::erase(*list, "");
  }
  words.group = trimmed(words.group);
}

// An unset variable of a script gives an empty argument, which must not stand for all groups or for a default. Returns
// the name of the first option that has got one; empty: none has. Keys, values and the words of a command may be empty.
// NOLINTNEXTLINE(misc-no-recursion): as deep as the subcommands
std::string first_empty_in(const CLI::App& app) {
  const std::set<std::string> of_data{"KEY", "VALUE", "PREFIX", "WORDS", "COMMAND", "NAME"};
  const auto is_blank = [](const std::string& word) { return trimmed(word).empty(); };
  for (const CLI::Option* option : app.get_options()) {
    if (option->count() == 0 || of_data.contains(option->get_name()) || app.get_name() == "cas") continue;
    // A list may end with a comma.
    const bool is_list = option->get_delimiter() != '\0';
    const auto& words = option->results();
    if (is_list ? std::ranges::all_of(words, is_blank) : std::ranges::any_of(words, is_blank))
      return option->get_name();
  }
  return app.get_subcommands().empty() ? "" : first_empty_in(*app.get_subcommands().front());
}

Duration seconds_of(double seconds) { return Duration::microseconds(static_cast<std::int64_t>(seconds * 1e6)); }

// The optional last argument of commands on a group.
std::string peer_of(const Words& words) { return words.peers.empty() ? "" : words.peers.front(); }

// A backend of its own counts the revisions, so the choice holds for every later member and for backups.
Result<Action> creation_of(const Words& words) {
  if (words.revisions == "index") return Create{{words.key, words.peers, words.backend}};
  if (words.backend == "memory" || words.backend == "memory-counted") {
    return Create{{words.key, words.peers, "memory-counted"}};
  }
  return fail(Code::bad_request, "the backend " + words.backend + " has no revisions; leave out --revisions");
}

// What a command does with its arguments, and the group that it is about.
struct Meaning {
  enum class Group { option, argument, option_or_all, all };
  Group group = Group::option;
  bool needs_key = false;  // one that is not empty
  std::function<Result<Action>(const Words&)> action = {};
  bool may_name_group = false;  // with an argument instead of --group
};
using Group = Meaning::Group;

// Each command stands here once, with its options and its meaning.
class Grammar {
 public:
  explicit Grammar(const std::string& version) : app_(about, "zraft") {
    app_.footer(statuses);
    app_.set_version_flag("--version", "zraft " + version, "Print the version and exit.");
    app_.require_subcommand(1);
    app_.fallthrough();
    add_common();
    add_keys();
    add_groups();
    add_recover();
    add_inspect();
    add_backup(app_, words_.key, words_.files, words_.backup, words_.backup_all, words_.archive, words_.backup_inspect);
    add_dry_run(app_.get_subcommand("backup"), "With DIR: print what --keep would delete, and write nothing.")
        ->get_option("--dry-run")
        ->excludes("FILE")
        ->excludes("--continuous");
    on("backup", {Group::argument, false, [this](const Words& words) { return backup_of(words); }});
    add_restore();
    add_bench(app_, words_.bench);
    on("bench", {.action = [](const Words& words) { return words.bench; }});
    add_sessions();
    add_tls(app_, words_.tls, words_.certificates);
    app_.add_option("--tls-identity", words_.tls_identity,
                    "What the certificate of a node must show: its name, its address, or nothing.")
        ->check(CLI::IsMember({"node", "address", "none"}))
        ->envname("ZRAFT_TLS_IDENTITY")
        ->capture_default_str();
    on("certs", {.action = [](const Words& words) { return words.certificates; }});
    add_role(app_, words_.role);
    add_if_needed(add_dry_run(app_.get_subcommand("role")->get_subcommand("remove")),
                  "Succeed if CLIENT has no roles.");
    on("role", {.action = [](const Words& words) { return checked(words.role); }});
    add_details();
  }

  // Throws the exceptions of CLI11.
  void parse(const std::vector<std::string>& arguments) {
    parse_literally(app_, arguments);
    trim(words_);
  }
  [[nodiscard]] CLI::App& app() { return app_; }
  [[nodiscard]] const Words& words() const { return words_; }
  // The last subcommand that was recognised, or the program itself.
  [[nodiscard]] const CLI::App& innermost() const {
    const CLI::App* at = &app_;
    while (!at->get_subcommands().empty()) at = at->get_subcommands().front();
    return *at;
  }
  [[nodiscard]] const Meaning& chosen() const { return chosen_; }
  // Whether a subcommand is missing.
  [[nodiscard]] bool lacks_subcommand() const { return !commands_of(innermost()).empty(); }
  [[nodiscard]] std::string missing_subcommand() const {
    std::string names;
    for (const CLI::App* command : commands_of(innermost())) {
      names += (names.empty() ? "" : " or ") + command->get_name();
    }
    return innermost().get_name() + " needs a subcommand: " + names;
  }
  [[nodiscard]] bool is_group_named() const { return app_.get_option("--group")->count() > 0; }

 private:
  CLI::App* on(CLI::App* command, Meaning meaning) {
    command->callback([this, meaning = std::move(meaning)] { chosen_ = meaning; });
    return command;
  }
  CLI::App* on(const std::string& name, Meaning meaning) { return on(app_.get_subcommand(name), std::move(meaning)); }
  CLI::App* add(const std::string& name, const std::string& what, Meaning meaning) {
    return on(app_.add_subcommand(name, what), std::move(meaning));
  }
  static std::vector<const CLI::App*> commands_of(const CLI::App& app) {
    return app.get_subcommands([](const CLI::App*) { return true; });
  }

  CLI::App* add_dry_run(CLI::App* command, const std::string& what = "Check and print, but change nothing.") {
    command->add_flag("--dry-run", words_.is_dry_run, what);
    return command;
  }
  CLI::App* add_force(CLI::App* command, const std::string& what = "Go on even if writes or the majority are lost.") {
    command->add_flag("--force", words_.is_forced, what);
    return command;
  }
  CLI::App* add_if_needed(CLI::App* command, const std::string& what) {
    command->add_flag("--if-needed", words_.is_only_if_needed, what);
    return command;
  }

  void add_details() {
    for (const Details& details : all_details()) {
      CLI::App* command = app_.get_subcommand(details.command);
      if (details.subcommand != nullptr) command = command->get_subcommand(details.subcommand);
      command->footer(std::string("Details:") + details.text + "\n" + statuses);
    }
  }

  void add_common() {
    app_.add_option("--hosts", words_.hosts, "Nodes to contact first; one reachable node is enough.")
        ->type_name("HOST:PORT,...")
        ->delimiter(',')
        ->envname("ZRAFT_HOSTS");
    app_.add_option("--group", words_.group, "Name of the group.")->envname("ZRAFT_GROUP")->capture_default_str();
    app_.add_option("--timeout", words_.timeout, "Timeout in seconds.")
        ->type_name("SECONDS")
        ->check(number_in(0.001, timeout_max))
        ->capture_default_str();
    app_.add_option("--output", words_.output, "Output format; json prints one line of JSON.")
        ->check(CLI::IsMember({"table", "json"}))
        ->capture_default_str();
  }

  void add_keys() {
    const auto on_key = [](auto action) { return Meaning{.needs_key = true, .action = action}; };
    auto* put =
        add("put", "Write a value.", on_key([](const Words& words) { return Put{words.key, words.values.back()}; }));
    put->add_option("KEY", words_.key)->required();
    put->add_option("VALUE", words_.values, "Value to write; - reads it from stdin.")->required()->expected(1);
    auto* get = add("get", "Print the value of a key; exit status 1 if the key does not exist.",
                    on_key([](const Words& words) { return Get{words.key, reading_of(words)}; }));
    get->add_option("KEY", words_.key)->required();
    add_stale(get);
    auto* del = add("del", "Delete a key; exit status 1 if it does not exist.",
                    on_key([](const Words& words) { return Delete{words.key}; }));
    add_dry_run(del)->add_option("KEY", words_.key)->required();
    auto* cas = add("cas", "Write NEW if the current value is OLD; exit status 1 if it is not.",
                    on_key([](const Words& words) { return comparison_of(words); }));
    cas->add_option("KEY", words_.key)->required();
    cas->add_option("OLD_NEW", words_.values, "OLD and NEW, or only NEW with --absent; - as NEW reads it from stdin.")
        ->option_text("OLD NEW")
        ->required()
        ->expected(1, 2);
    cas->add_flag("--absent", words_.is_absent, "Write NEW if the key does not exist.");
    auto* txn = add("txn", "Write keys atomically if all conditions hold; exit status 1 if not.",
                    {.action = [](const Words& words) -> Result<Action> {
                      auto transaction = transaction_of(words.values);
                      if (!transaction) return fail(transaction);
                      return Txn{std::move(*transaction)};
                    }});
    txn->add_option("WORDS", words_.values, transaction_grammar + std::string("; stores the value - as it is."))
        ->required();
    auto* scan = add("scan", "Print the keys that start with PREFIX, and their values.",
                     {.action = [](const Words& words) { return Scan{words.key, words.limit, reading_of(words)}; }});
    scan->add_option("PREFIX", words_.key, "Prefix of the keys; '' matches all keys.")->required();
    scan->add_option("--limit", words_.limit, "Maximum number of keys; 0: no limit.")
        ->check(not_negative())
        ->capture_default_str();
    add_stale(scan);
    auto* count = add("count", "Print the number of keys that start with PREFIX.",
                      {.action = [](const Words& words) { return Count{words.key, reading_of(words)}; }});
    count->add_option("PREFIX", words_.key, "Prefix of the keys; '' matches all keys.")->required();
    add_stale(count);
  }

  void add_stale(CLI::App* command) {
    command->add_flag("--stale", words_.is_stale, "Read the state of the contacted node, which may be old.");
    auto* bound =
        command->add_option("--max-staleness", words_.staleness_max, "Maximum age of the data; any node may answer.");
    bound->type_name("SECONDS")->check(number_in(0.001, timeout_max))->excludes("--stale");
  }

  void add_groups() {
    auto* create = on_group("create", "Create a group with a member on each named node.", creation_of);
    create->add_option("PEER", words_.peers, "NAME@HOST:PORT of each node.")->required();
    add_if_needed(create, "Succeed if the group exists, and complete an interrupted creation.");
    create->add_option("--backend", words_.backend, "Backend: memory or rocksdb.")->capture_default_str();
    create->add_option("--revisions", words_.revisions, "Number the changes by the index in the log, or as etcd does.")
        ->check(CLI::IsMember({"index", "counted"}))
        ->capture_default_str();
    add_store_options(*on_any_group("store", "Print the size of the store, or change its quota and retention.",
                                    {.action = [](const Words& words) { return words.store; }}),
                      words_.store);
    const auto always = [](auto action) { return [action](const Words& /*words*/) { return action; }; };
    on_any_group("status", "Print the state of every member of the group.", {.action = always(Status{})});
    add("groups", "Print the groups of all nodes.", {.group = Group::all, .action = always(Groups{})});
    on_any_group("health", "Check all groups, or the named one; exit status 1 and a line for each problem.",
                 {.group = Group::option_or_all, .action = always(Health{})});
    on_any_group("why", "Print the latest changes of the leader of the group, and their reasons.",
                 {.action = always(Why{})});
    on_any_group("top", "Show commit rate, lag and disk of all members, or of the named group, each second.",
                 {.group = Group::option_or_all, .action = [](const Words& words) { return Top{words.is_once}; }})
        ->add_flag("--once", words_.is_once, "Print one frame and exit.");
    add("spares", "Print the spares, or pause them for a maintenance, or resume them.",
        {.group = Group::all,
         .action =
             [](const Words& words) {
               return words.spares_change.empty() ? Spares{} : Spares{.is_paused = words.spares_change == "pause"};
             }})
        ->add_option("CHANGE", words_.spares_change, "Leave it out to change nothing.")
        ->check(CLI::IsMember({"pause", "resume"}));
    on_group("members", "Print the members of a group.", always(Members{}));
    add_changes();
    on_group("transfer", "Transfer the leadership to PEER, or to the most suitable member.",
             [](const Words& words) { return Transfer{peer_of(words)}; })
        ->add_option("PEER", words_.peers, "NAME@HOST:PORT")
        ->expected(0, 1);
    on_group("upgrade", "Let a group use the newest version that all its nodes support; prevents a downgrade.",
             always(Upgrade{}));
    add_destroy();
  }

  void add_destroy() {
    const auto add_one = [this](const std::string& name, const std::string& what) {
      auto* command = on_group(name, what, [](const Words& words) {
        Destroy action;
        if (!words.peers.empty()) action.at = words.peers.front();
        if (words.id) action.id = raft::GroupId{*words.id};
        return action;
      });
      command->add_option("--id", words_.id, "Only the group with this id, and no other one with its name.")
          ->type_name("NUMBER");
      return add_if_needed(add_force(add_dry_run(command)), "Succeed even if no node remembers the group.");
    };
    add_one("destroy", "Stop a whole group, and delete its data on all its nodes.")
        ->add_option("PEER", words_.peers, "The older form of delete-copy.")
        ->expected(0, 1);
    add_one("delete-copy", "Delete the data of one member, if the group does not need it.")
        ->add_option("PEER", words_.peers, "NAME@HOST:PORT")
        ->required()
        ->expected(1);
  }

  // A command whose first argument is the group.
  CLI::App* on_group(const std::string& name, const std::string& what,
                     std::function<Result<Action>(const Words&)> action) {
    auto* command = add(name, what, {.group = Group::argument, .action = std::move(action)});
    command->add_option("GROUP", words_.key, "Name of the group.")->required();
    return command;
  }

  // A command that can do without the argument.
  CLI::App* on_any_group(const std::string& name, const std::string& what, Meaning meaning) {
    meaning.may_name_group = true;
    const bool is_for_all = meaning.group == Group::option_or_all;
    auto* command = add(name, what, std::move(meaning));
    command->add_option("GROUP", words_.key, is_for_all ? "Default: --group, or all groups." : "Default: --group.");
    return command;
  }

  // `fill` sets what changes, besides the group.
  CLI::App* add_change(const std::string& name, const std::string& what,
                       void (*fill)(client::MemberChange&, const Words&)) {
    return on_group(name, what, [fill](const Words& words) {
      client::MemberChange change{.group = words.key,
                                  .is_only_if_needed = words.is_only_if_needed,
                                  .is_forced = words.is_forced,
                                  .is_dry_run = words.is_dry_run};
      fill(change, words);
      return Change{std::move(change)};
    });
  }

  void add_changes() {
    using client::MemberChange;
    const auto with_peer = [this](const std::string& name, const std::string& what, auto fill) {
      auto* command = add_change(name, what, fill);
      command->add_option("PEER", words_.peers, "NAME@HOST:PORT")->required()->expected(1);
      return command;
    };
    with_peer("add", "Add a member; it becomes a voter when it has caught up.",
              [](MemberChange& change, const Words& words) {
                (words.is_learner ? change.learners : change.voters) = words.peers;
                change.keeps_kinds = words.is_learner;
              })
        ->add_flag("--learner", words_.is_learner, "Add it as a learner, without a vote. A voter stays a voter.");
    auto* remove = with_peer("remove", "Remove a member; its data stays on its node.",
                             [](MemberChange& change, const Words& words) { change.gone = words.peers; });
    add_if_needed(add_dry_run(remove), "Succeed even if PEER was never a member.");
    with_peer("promote", "Make a learner a voter when it has caught up.",
              [](MemberChange& change, const Words& words) { change.voters = change.present = words.peers; });
    with_peer("demote", "Make a voter a learner.",
              [](MemberChange& change, const Words& words) { change.learners = change.present = words.peers; });
    auto* prioritize = with_peer(
        "prioritize", "Set the election priority of a member.",
        [](MemberChange& change, const Words& words) { change.priorities = {{words.peers.front(), words.priority}}; });
    prioritize->get_option("PEER")->allow_extra_args(false);
    prioritize->add_option("PRIORITY", words_.priority, "The voter with the highest one leads; default 1.")->required();
    auto* replace = add_change("replace", "Add NEW as what OLD is, then remove OLD.",
                               [](MemberChange& change, const Words& words) {
                                 change.voters = {words.peers.back()};
                                 change.gone = {words.peers.front()};
                                 change.keeps_kinds = true;
                               });
    replace->add_option("OLD_NEW", words_.peers, "Peers; give the same one twice to delete its data and fetch it anew.")
        ->option_text("OLD NEW")
        ->required()
        ->expected(2);
    add_if_needed(add_force(add_dry_run(replace)), "With the same peer twice: do nothing if its member runs.");
    auto* set = add_change("set-members", "Change the members to --new if they are currently --old.",
                           [](MemberChange& change, const Words& words) {
                             change.voters = words.new_peers;
                             change.only_if = words.old_peers;
                           });
    add_dry_run(set)
        ->add_option("--old", words_.old_peers, "Current members.")
        ->required()
        ->delimiter(',')
        ->type_name("PEER,...");
    set->add_option("--new", words_.new_peers, "New members.")->required()->delimiter(',')->type_name("PEER,...");
  }

  void add_recover() {
    auto* recover = on_group("recover", "Rebuild a group that lost its majority from one remaining copy (offline).",
                             [](const Words& words) { return checked(words.recover); });
    recover->add_option("--data", words_.recover.data, "Data directory of a stopped zraftd; repeat for each node.")
        ->type_name("DIR")
        ->required()
        ->allow_extra_args(false);
    recover->add_option("--log-dir", words_.recover.log_dirs, "log_dir of that node, if set; one for each --data.")
        ->type_name("DIR")
        ->allow_extra_args(false);
    recover
        ->add_option("--snapshot-dir", words_.recover.snapshot_dirs,
                     "snapshot_dir of that node, if set; one for each --data.")
        ->type_name("DIR")
        ->allow_extra_args(false);
    recover->add_option("--peer", words_.recover.peer, "Copy to use. Default: the newest.")
        ->type_name("NAME@HOST:PORT");
    add_force(recover, "Do not ask the other members, although writes or a working majority may be lost.");
    add_if_needed(recover, "Do nothing if the copy is the only voter already.");
    auto* apply = recover->add_flag("--apply", words_.recover.applies, "Make the change. The default is a dry run.");
    recover->add_flag("--dry-run", words_.is_dry_run, "Change nothing. This is the default.")->excludes(apply);
  }

  void add_inspect() {
    auto* log = app_.add_subcommand("log", "Inspect the log of a stopped zraftd (read-only).");
    log->require_subcommand(1);
    add_look(log, "dump", "Print segments, groups and entries, or only those of --group.", Inspect::What::log_dump);
    add_look(log, "verify", "Verify the whole log; exit status 6 if it is damaged.", Inspect::What::log_verify);
    auto* snapshot = app_.add_subcommand("snapshot", "Write a snapshot, or inspect the snapshots of a stopped zraftd.");
    snapshot->require_subcommand(1);
    auto* take = on(snapshot->add_subcommand("take", "Write a snapshot now, on all members or only on PEER."),
                    {.group = Group::argument, .action = [](const Words& words) { return Take{peer_of(words)}; }});
    take->add_option("GROUP", words_.key, "Name of the group.")->required();
    take->add_option("PEER", words_.peers, "NAME@HOST:PORT")->expected(0, 1);
    add_look(snapshot, "ls", "Print the snapshots of a stopped zraftd.", Inspect::What::snapshot_ls);
    add_look(snapshot, "verify", "Verify the snapshots of a stopped zraftd; exit status 6 if one is damaged.",
             Inspect::What::snapshot_verify);
  }

  void add_look(CLI::App* parent, const std::string& name, const std::string& about_it, Inspect::What what) {
    auto* look = parent->add_subcommand(name, about_it);
    look->add_option("DIR", words_.inspect.data, "Data directory of the stopped zraftd.")->required();
    const bool is_log = what == Inspect::What::log_dump || what == Inspect::What::log_verify;
    look->add_option(is_log ? "--log-dir" : "--snapshot-dir", words_.inspect.apart,
                     is_log ? "log_dir of that node, if set." : "snapshot_dir of that node, if set.")
        ->type_name("DIR");
    if (what == Inspect::What::log_dump) {
      look->add_flag("--payloads", words_.inspect.with_payloads, "Print the bytes of each entry too, in hexadecimal.");
    }
    on(look, {.group = is_log ? Group::option_or_all : Group::option, .action = [what](const Words& words) {
                Inspect inspect = words.inspect;
                inspect.what = what;
                return inspect;
              }});
  }

  void add_restore() {
    auto* restore = add("restore", "Create a new group from a backup or an archive; --group gives its name.",
                        {.action = [](const Words& words) { return restore_of(words); }});
    restore->add_option("FILE", words_.backup.file, "Backup, archive, or snapshot of etcd; - reads stdin.")->required();
    restore->add_option("PEER", words_.peers, "NAME@HOST:PORT of each node; the first gets the state.");
    Restore& wanted = words_.restore;
    auto* at = restore->add_option("--at", wanted.at, "Moment of an archive, such as \"2027-01-05 14:03\".")
                   ->type_name("TIME");
    auto* index = restore->add_option("--index", wanted.index, "Restore the state after this entry of the log.");
    auto* revision = restore->add_option("--revision", wanted.revision, "Restore the store at this revision.");
    index->excludes(at)->excludes(revision->excludes(at));
    restore->add_option("--from", wanted.from, "Group in the archive, if it has another name.")->type_name("GROUP");
    auto* id = restore->add_option("--id", words_.id, "Its id, if several groups have had that name.");
    for (auto* option : {index, revision, id}) option->type_name("NUMBER")->transform(decimal())->check(not_negative());
    restore->add_option("--etcd-snapshot", wanted.etcd_snapshot, "Write a file for etcdutl, and create no group.")
        ->type_name("FILE");
    restore->add_option("--rate", words_.backup.bytes_per_second, "Maximum transfer rate; 0: no limit.")
        ->check(not_negative())
        ->type_name("BYTES/s");
    add_dry_run(restore, "Verify the file and ask the nodes, but change nothing.");
    add_if_needed(restore, "Succeed if the group was restored from this file, and start its missing members.");
  }

  void add_sessions() {
    auto* watch = add("watch", "Print each change of a key.", {.action = [](const Words& words) -> Result<Action> {
                        if (words.key.empty() && !words.is_prefix) return fail(Code::bad_request, no_key);
                        return Watch{words.key, words.is_prefix, words.is_once};
                      }});
    watch->add_option("KEY", words_.key, "Key, or prefix of the keys with --prefix.")->required();
    watch->add_flag("--prefix", words_.is_prefix, "Watch all keys that start with KEY.");
    watch->add_flag("--once", words_.is_once, "Exit after the first change.");
    auto* session = add("session", "Open a session and run the commands from stdin in it.",
                        {.action = [](const Words& words) { return Session{seconds_of(words.session_timeout)}; }});
    add_session_timeout(session);
    auto* lock = add("lock", "Run a command while holding a lock.",
                     {.needs_key = true, .action = [](const Words& words) {
                        const auto wait = words.wait == 0 ? std::nullopt : std::optional(seconds_of(words.wait));
                        return Lock{words.key, words.command, seconds_of(words.session_timeout), wait};
                      }});
    lock->add_option("NAME", words_.key, "Name of the lock.")->required();
    lock->add_option("COMMAND", words_.command, "Command to run, after --; gets ZRAFT_LOCK and ZRAFT_TOKEN.")
        ->required();
    lock->add_option("--wait", words_.wait, "Maximum time to wait for the lock; 0: no limit.")
        ->type_name("SECONDS")
        ->check(number_in(0, timeout_max));
    add_session_timeout(lock);
    auto* elect = add("elect", "Take part in a leader election and lead until stopped.",
                      {.needs_key = true, .action = [](const Words& words) {
                         return Elect{words.key, words.values.back(), seconds_of(words.session_timeout)};
                       }});
    elect->add_option("NAME", words_.key, "Name of the election.")->required();
    elect->add_option("VALUE", words_.values, "Value that identifies this candidate.")->required()->expected(1);
    add_session_timeout(elect);
  }

  void add_session_timeout(CLI::App* command) {
    command->add_option("--session-timeout", words_.session_timeout, "Time without contact that ends the session.")
        ->type_name("SECONDS")
        ->check(number_in(0.2, timeout_max))
        ->capture_default_str();
  }

  // Checks what CLI11 cannot express.
  template <class Wanted>
  static Result<Action> checked(const Wanted& wanted) {
    if (const std::string problem = problem_of(wanted); !problem.empty()) return fail(Code::bad_request, problem);
    return wanted;
  }
  static Result<Action> comparison_of(const Words& words) {
    if (words.values.size() != (words.is_absent ? 1 : 2)) {
      return fail(Code::bad_request, "cas takes KEY OLD NEW, or --absent KEY NEW");
    }
    std::optional<Bytes> expected;
    if (!words.is_absent) expected = words.values.front();
    return Compare{words.key, std::move(expected), words.values.back()};
  }
  // `zraft backup inspect FILE ...`, `backup GROUP FILE`, or `backup DIR`.
  Result<Action> backup_of(const Words& words) const {
    if (app_.get_subcommand("backup")->count("--continuous") != 0) {
      if (words.key == "inspect") return fail(Code::bad_request, "`backup inspect` needs FILE");
      Archive archive = words.archive;
      archive.place = words.key;
      archive.bytes_per_second = words.backup.bytes_per_second;
      archive.full_every = words.backup_all.every;
      return archive;
    }
    if (words.key == "inspect" && words.backup.data.empty()) {
      if (words.files.empty()) return fail(Code::bad_request, "`backup inspect` needs FILE");
      return BackupInspect{words.files, words.backup_inspect.is_quick};
    }
    if (words.backup_inspect.is_quick) return fail(Code::bad_request, "--quick is only for `backup inspect`");
    if (words.files.empty()) {
      return BackupAll{words.key, words.backup.bytes_per_second, words.backup_all.every, words.backup_all.keep};
    }
    if (words.files.size() > 1) return fail(Code::bad_request, "backup takes GROUP and one FILE, or only DIR");
    Backup backup = words.backup;
    backup.file = words.files.front();
    return backup;
  }
  // A pattern such as kv-*.bak can name several files.
  static Result<Action> restore_of(const Words& words) {
    const char* const advice =
        words.restore.at.empty() ? "if it is another backup, choose one" : "put the time after --at in quotes";
    for (const std::string& peer : words.peers) {
      if (peer.contains('@')) continue;
      return fail(Code::bad_request, "restore takes one FILE and then each PEER as NAME@HOST:PORT, and \"" + peer +
                                         "\" is no peer; " + advice);
    }
    Restore restore = words.restore;
    if (words.peers.empty() == restore.etcd_snapshot.empty()) {
      return fail(Code::bad_request, words.peers.empty() ? "PEER is required" : "--etcd-snapshot takes no PEER");
    }
    if (const auto date = parse_date(restore.at, present_date()); !date && !restore.at.empty()) return fail(date);
    restore.file = words.backup.file;
    restore.peers = words.peers;
    restore.bytes_per_second = words.backup.bytes_per_second;
    restore.is_dry_run = words.is_dry_run;
    if (words.id) restore.id = raft::GroupId{*words.id};
    return restore;
  }

  CLI::App app_;
  Words words_;
  Meaning chosen_;
};

// These commands can get the addresses of the nodes from their peers.
bool is_creation(const Action& action) { return is_any<Create, Restore>(action); }

// Checks the names of peers and nodes. Empty: no problem.
std::string problem_of(const Action& action, const Words& words) {
  for (const auto* peers : {&words.old_peers, &words.new_peers, &words.peers}) {
    for (const std::string& peer : *peers) {
      if (const auto parsed = net::parse_peer(peer); !parsed) return parsed.error().text;
    }
  }
  if (is_any<Recover, Inspect, BackupInspect, CreateCertificates>(action) || !words.backup.data.empty()) return {};
  if (!words.restore.etcd_snapshot.empty()) return {};
  if (words.hosts.empty() && (words.peers.empty() || !is_creation(action))) {
    return "no nodes given; pass --hosts HOST:PORT,... or set ZRAFT_HOSTS";
  }
  for (const std::string& host : words.hosts) {
    if (const auto parsed = net::parse_address(host); !parsed) return parsed.error().text;
  }
  return {};
}

// The value that "-" reads from stdin; null: none.
Bytes* value_of(Action& action) {
  if (auto* put = std::get_if<Put>(&action)) return &put->value;
  auto* compare = std::get_if<Compare>(&action);
  return compare == nullptr ? nullptr : &compare->value;
}

Instead refusal(const std::string& why) {
  return {"zraft: " + why + "; see `zraft --help` or `zraft COMMAND --help`\n", Exit::usage};
}

}  // namespace

std::variant<Command, Instead> parse(std::vector<std::string> arguments, const std::string& version,
                                     Result<Bytes> (*read_stdin)()) {
  Grammar grammar(version);
  try {
    grammar.parse(arguments);
  } catch (const CLI::CallForHelp&) {
    return Instead{help_text(grammar.innermost(), all_tasks())};
  } catch (const CLI::CallForVersion& version_asked) {
    return Instead{std::string(version_asked.what()) + "\n"};
  } catch (const CLI::ParseError& error) {
    const std::vector<std::string> strangers = grammar.app().remaining();
    const bool is_named = !grammar.app().get_subcommands().empty();
    if (is_named) return refusal(grammar.lacks_subcommand() ? grammar.missing_subcommand() : error.what());
    return refusal(strangers.empty() ? "no command given" : "unknown command " + strangers.front());
  }
  const Meaning& meaning = grammar.chosen();
  const Words& words = grammar.words();
  // NOLINTNEXTLINE(concurrency-mt-unsafe): there is no other thread yet
  const char* const group_variable = grammar.is_group_named() ? nullptr : std::getenv("ZRAFT_GROUP");
  const bool uses_variable = meaning.group == Group::option && !(meaning.may_name_group && !words.key.empty());
  const bool is_variable_empty = uses_variable && group_variable != nullptr && trimmed(group_variable).empty();
  if (const std::string name = is_variable_empty ? "ZRAFT_GROUP" : first_empty_in(grammar.app()); !name.empty()) {
    return refusal(name + " is empty; give it a value, or leave it out");
  }
  if (meaning.needs_key && words.key.empty()) return refusal(no_key);
  Result<Action> action = meaning.action(words);
  if (!action) return refusal(action.error().text);
  if (const std::string problem = problem_of(*action, words); !problem.empty()) return refusal(problem);
  if (words.tls_identity != "node" && is_any<Backup, BackupAll, Restore>(*action) &&
      words.restore.etcd_snapshot.empty()) {
    return refusal("backups need certificates that name the nodes; leave out --tls-identity");
  }
  if (words.tls_identity == "none" && !words.tls.ca.empty()) {
    return refusal("--tls-identity none checks no certificate, and would ignore --tls-ca; leave out one of them");
  }
  if (is_any<Restore>(*action) && !grammar.is_group_named() && words.restore.etcd_snapshot.empty()) {
    return refusal("the new group needs a name; pass --group NAME");
  }
  if (Bytes* value = value_of(*action); value != nullptr && *value == "-") {
    auto read = read_stdin();
    if (!read) return Instead{"zraft: " + read.error().text + "; nothing was changed\n", Exit::refused};
    *value = std::move(*read);
  }
  Command command;
  command.hosts = words.hosts;
  if (is_creation(*action) && words.hosts.empty()) {
    for (const std::string& peer : words.peers) command.hosts.push_back(net::parse_peer(peer)->address);
  }
  const bool is_argument = meaning.group == Group::argument || (meaning.may_name_group && !words.key.empty());
  const bool is_about_all =
      meaning.group == Group::all || (meaning.group == Group::option_or_all && !grammar.is_group_named());
  command.group = is_argument ? words.key : is_about_all ? "" : words.group;
  command.timeout = seconds_of(words.timeout);
  command.tls = words.tls;
  if (words.tls_identity != "node")
    command.tls_identity = words.tls_identity == "address" ? TlsIdentity::address : TlsIdentity::none;
  command.format = words.output == "json" ? Format::json : Format::table;
  command.is_forced = words.is_forced;
  command.is_only_if_needed = words.is_only_if_needed;
  command.is_dry_run = words.is_dry_run;
  command.action = std::move(*action);
  return command;
}

}  // namespace zraft::cli
