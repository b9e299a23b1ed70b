// SPDX-License-Identifier: Apache-2.0
//
// See users.h. A write has an unknown outcome only after its session has expired, so it cannot take effect later.
#include "sim/users.h"

#include <algorithm>
#include <variant>

#include "sim/distributions.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/machines/store/token_table.h"

namespace zraft::sim {
namespace {

constexpr Duration pause_of_user = Duration::milliseconds(30);
constexpr Duration pause_between_probes = Duration::seconds(10);
constexpr Duration token_lifetime = Duration::seconds(3'600);
const kv::KeyRange secret{.key = "secret"};

}  // namespace

Users::Users(World& world, Fabric& fabric, HostId id, const std::string& group,
             const std::vector<std::string>& addresses)
    : world_(world),
      fabric_(fabric),
      random_(world.fork()),
      process_(world.start(id, 0)),
      loop_(world, process_),
      network_(fabric, process_, world.name_of(id)) {
  const auto identify = [this](const etcd::Answers&) { return kv::Caller{kv::Caller::Kind::token, token_}; };
  for (const std::string& address : addresses) {
    const etcd::GroupOptions options{.own_address = address, .name = group, .identify = identify};
    nodes_.push_back(std::make_unique<etcd::GroupClient>(loop_, network_, options, random_.fork()));
  }
  set_up(0);
  probe_nodes();
}

Users::~Users() {
  world_.kill(process_);
  fabric_.on_end(process_, Ending::killed);
}

// Picks a node, preferably one that knows a leader. Avoids nodes that have never joined the group, because
// write_patiently() would retry there for ever.
etcd::GroupClient& Users::choose_node() {
  const std::size_t first = draw_index(random_, nodes_.size());
  for (std::size_t tried = 0; tried < nodes_.size(); ++tried) {
    etcd::GroupClient& node = *nodes_[(first + tried) % nodes_.size()];
    if (node.status().leader_problem().empty()) return node;
  }
  // A commit index of 0 marks a member whose addition to the group has failed.
  const auto has_joined = [](const auto& node) {
    return node->status().has_member() && node->status().member().commit != raft::Index{};
  };
  const auto joined = std::ranges::find_if(nodes_, has_joined);
  return has_joined(nodes_[first]) || joined == nodes_.end() ? *nodes_[first] : **joined;
}

raft::NodeId Users::member() const {
  return used_->status().has_member() ? used_->status().member().self : raft::NodeId{};
}

// Probes each node periodically, so that a simulated client does not wait for ever on a node that has lost power. A
// real etcd front end needs no such probes, because it runs inside the node and dies with it.
void Users::probe_nodes() {
  loop_.wake_at(loop_.now() + pause_between_probes, [this] {
    for (const auto& node : nodes_) node->client().probe(node->options().own_address);
    probe_nodes();
  });
}

void Users::later(node::Task task) {
  loop_.wake_at(loop_.now() + draw_exponential(random_, pause_of_user), std::move(task));
}

void Users::set_up(std::size_t step) {
  const std::vector<kv::ChangeAccounts> changes{{kv::AddUser{"root", "root"}},     {kv::GrantRole{"root", "root"}},
                                                {kv::AddUser{"alice", password_}}, {kv::AddRole{"app"}},
                                                {kv::GrantRole{"alice", "app"}},   {kv::SetAuthentication{true}}};
  if (step == changes.size()) return act();
  administer(changes[step], [this, step] { set_up(step + 1); });
}

// Retries `command` until it succeeds or is denied. A denial counts as done: an earlier attempt may have made the
// change.
void Users::administer(const kv::RevisionCommand& command, node::Task then) {
  any_node().write_patiently(nullptr, command, [this, command, then = std::move(then)](const auto& outcome) mutable {
    if (outcome || outcome.error().denial) return then();
    later([this, command, then = std::move(then)]() mutable { administer(command, std::move(then)); });
  });
}

void Users::act() {
  const std::uint64_t choice = random_.below(10);
  const auto end = [this] { end_step(); };
  if (choice == 0) {
    password_ = std::to_string(steps_);
    is_logged_in_ = false;
    administer(kv::ChangeAccounts{kv::SetPassword{"alice", password_}}, end);
  } else if (choice <= 2 || token_.empty()) {
    token_ = std::to_string(steps_);
    token_.resize(machines::TokenTable::digest_bytes);
    is_logged_in_ = true;
    administer(kv::LogIn{.user = "alice", .hash = password_, .token = token_, .lifetime = token_lifetime}, end);
  } else if (choice <= 4) {
    const kv::GrantPermission grant{"app", {kv::Permission::Type::read_write, secret}};
    has_permission_ = !has_permission_;
    administer(has_permission_ ? kv::ChangeAccounts{grant} : kv::ChangeAccounts{kv::RevokePermission{"app", secret}},
               end);
  } else {
    choice <= 6 ? write() : read();
  }
}

void Users::write() {
  const kv::PutOperation put{.key = secret.key, .value = std::to_string(steps_)};
  any_node().write_patiently(&user_, etcd::only(put), [this, value = put.value](const auto& outcome) {
    if (!judge("write", outcome ? etcd::Status() : outcome.error())) return later([this] { write(); });
    if (outcome && std::holds_alternative<kv::TxnResult>(*outcome)) value_ = value;
    end_step();
  });
}

void Users::read() {
  any_node().read(&user_, etcd::only(kv::RangeOperation{.keys = secret}), [this](const auto& answer) {
    if (!judge("read", answer ? etcd::Status() : answer.error())) return later([this] { read(); });
    if (answer) {
      const auto& found = std::get<kv::RangeResult>(std::get<kv::TxnResult>(*answer).results.at(0).what).items;
      const Bytes value = found.empty() ? Bytes() : found.front().value;
      if (value != value_) broken_.push_back("I66: the user reads '" + value + "', not '" + value_ + "'");
    }
    end_step();
  });
}

bool Users::judge(const char* what, const etcd::Status& status) {
  if (status.code != etcd::Status::Code::ok && !status.denial) return false;
  std::optional<kv::Denial> expected;
  if (!has_permission_) expected = kv::Denial::no_permission;
  if (!is_logged_in_) expected = kv::Denial::invalid_token;
  if (status.denial != expected) {
    broken_.push_back(std::string("I66: a ") + what + " of a user " + (is_logged_in_ ? "with" : "without") +
                      " a token and " + (has_permission_ ? "with" : "without") + " permission ends with '" +
                      status.text + "'");
  }
  ++counts_[status.denial ? "requests of users denied" : "requests of users allowed"];
  return true;
}

void Users::end_step() {
  ++steps_;
  later([this] { act(); });
}

void Users::count(std::map<std::string, std::uint64_t>& counts) const {
  for (const auto& [what, often] : counts_) counts[what] += often;
}

}  // namespace zraft::sim
