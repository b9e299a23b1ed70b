// SPDX-License-Identifier: Apache-2.0
//
// See auth_calls.h.
#include "zraft/etcd/calls/auth_calls.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "zraft/base/base64.h"
#include "zraft/base/fields.h"
#include "zraft/etcd/auth/passwords.h"
#include "zraft/etcd/calls/store_results.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/account_messages.h"
#include "zraft/etcd/messages/json_format.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;
using AccountsPart = kv::ReadAccounts::Part;

constexpr Duration failed_login_pause = Duration::seconds(1);  // minimum time between warnings about failed logins
constexpr std::size_t hash_bytes_max = 256;

const Status has_no_password{Status::Code::unknown,
                             "auth: authentication failed, password was given for no password user"};
const Status password_too_long{Status::Code::unknown, "bcrypt: password length exceeds 72 bytes"};
const Status cannot_sign{Status::Code::unknown, "auth: token signing attempted with verify-only key"};
const Status no_permission_given{Status::Code::invalid_argument, "etcdserver: permission not given"};
const Status invalid_hash{Status::Code::invalid_argument, "hashedPassword must be a hash of bcrypt in base64"};

// Limits the rate of warnings about failed logins. All Auth calls share one instance.
struct LoginWarnings {
  Instant next = {};
  std::uint64_t unreported = 0;  // failed logins since the last warning
};
struct AuthContext {
  GroupClient& group;
  Credentials& credentials;
  HashQueue& hashes;
  const LogSink& log;
  LoginWarnings& warnings;
};

// --- changes ---

const char* in_words(const kv::SetAuthentication& what) {
  return what.is_on ? "enabled authentication" : "disabled authentication";
}
const char* in_words(const kv::AddUser& /*what*/) { return "added a user"; }
const char* in_words(const kv::DeleteUser& /*what*/) { return "deleted a user"; }
const char* in_words(const kv::SetPassword& /*what*/) { return "changed a password"; }
const char* in_words(const kv::GrantRole& /*what*/) { return "granted a role"; }
const char* in_words(const kv::RevokeRole& /*what*/) { return "revoked a role"; }
const char* in_words(const kv::AddRole& /*what*/) { return "added a role"; }
const char* in_words(const kv::DeleteRole& /*what*/) { return "deleted a role"; }
const char* in_words(const kv::GrantPermission& /*what*/) { return "granted a permission"; }
const char* in_words(const kv::RevokePermission& /*what*/) { return "revoked a permission"; }

// Quotes the names, because they can contain any bytes and a log line cannot.
std::string log_line_of(const kv::ChangeAccounts& change) {
  return std::visit(
      [](const auto& what) {
        std::string line = in_words(what);
        if constexpr (requires { what.user; }) line += ", user " + quote_json(what.user);
        if constexpr (requires { what.role; }) line += ", role " + quote_json(what.role);
        return line;
      },
      change.what);
}

// Returns the error for a change of users or roles in a group whose version is too old to have them. A deletion fails
// with "not found", because no user or role exists. Other changes fail with `why`, which advises an upgrade.
Status in_older_group(const kv::ChangeAccounts& change, const Status& why) {
  if (std::holds_alternative<kv::DeleteUser>(change.what)) return status_of(kv::Denial::user_not_found);
  return std::holds_alternative<kv::DeleteRole>(change.what) ? status_of(kv::Denial::role_not_found) : why;
}

template <class Answer>
void write_change(const AuthContext& auth, const kv::ChangeAccounts& change, const Reply<Answer>& reply) {
  GroupClient& group = auth.group;
  group.write(reply.caller(), change, [auth, &group, change, reply](const auto& outcome) {
    if (!outcome && group.callers().lacks_accounts(outcome.error()))
      return reply.refuse(in_older_group(change, outcome.error()));
    const auto* done = result_or_end<kv::Admitted>(*reply.answers(), outcome);
    if (done == nullptr) return;
    const node::Principal* const client = reply.caller()->client();
    const std::string who = reply.caller()->remote() + (client == nullptr ? "" : ", " + quote_json(text_of(*client)));
    if (auth.log) auth.log(LogLevel::info, log_line_of(change) + ", for a client at " + who);
    reply(answer_at<Answer>(group, done->revision));
  });
}

// As in etcd, a new user with neither a password nor the option no_password gets the empty password.
bool needs_hashing(const pb::AuthUserAddRequest& request) {
  return !request.options().no_password() && (!request.password().empty() || request.hashedpassword().empty());
}
bool needs_hashing(const pb::AuthUserChangePasswordRequest& request) { return !request.password().empty(); }

template <class Request, class Answer>
void change_with_password(const AuthContext& auth, const Request& request, const Reply<Answer>& reply) {
  if (request.name().size() > kv::AccountTable::name_bytes_max) return reply.refuse(status_of(kv::Denial::too_large));
  if (!needs_hashing(request)) {
    std::optional<Bytes> hash = decode_base64(request.hashedpassword());
    if (!hash || hash->size() > hash_bytes_max) return reply.refuse(invalid_hash);
    return write_change(auth, change_of(request, std::move(*hash)), reply);
  }
  if (request.password().size() > password_bytes_max) return reply.refuse(password_too_long);
  const auto hash = std::make_shared<Result<Bytes>>();
  Request rest;
  rest.set_name(request.name());
  auth.hashes.run(
      reply.answers(), {},
      [hash, password = request.password(), cost = auth.credentials.settings().bcrypt_cost] {
        *hash = hash_password(password, cost);
      },
      [auth, hash, rest, reply] {
        *hash ? write_change(auth, change_of(rest, **hash), reply) : reply.refuse(status_of(hash->error()));
      });
}

void grant_permission(const AuthContext& auth, const pb::AuthRoleGrantPermissionRequest& request,
                      const Reply<pb::AuthRoleGrantPermissionResponse>& reply) {
  request.has_perm() ? write_change(auth, change_of(request), reply) : reply.refuse(no_permission_given);
}

// --- reads ---

// Reads users or roles. A group whose version does not support accounts yields empty lists instead of an error, because
// some programs list users only as a health check.
void read_accounts(GroupClient& group, const Answers* caller, const kv::ReadAccounts& query,
                   Then<kv::AccountsRead> then) {
  group.read(caller, query, [&group, then = std::move(then)](auto answer) mutable {
    if (auto* read = answer ? std::get_if<kv::AccountsRead>(&*answer) : nullptr) return then(std::move(*read));
    if (answer || group.callers().lacks_accounts(answer.error()))
      return then(kv::AccountsRead{.revision = group.reads().highest_revision()});
    then(std::unexpected(std::move(answer.error())));
  });
}

// Reads the accounts and replies. `describe` fills in the answer, or returns the denial that fails the call.
template <class Answer, class Describe>
void answer_from_accounts(const AuthContext& auth, const kv::ReadAccounts& query, const Reply<Answer>& reply,
                          Describe describe) {
  read_accounts(auth.group, reply.caller(), query, [auth, reply, describe](const auto& read) {
    if (!read) return reply.refuse(read.error());
    auto answer = answer_at<Answer>(auth.group, read->revision);
    const std::optional<kv::Denial> why = describe(read->accounts, answer);
    why ? reply.refuse(status_of(*why)) : reply(answer);
  });
}

void user_get(const AuthContext& auth, const pb::AuthUserGetRequest& request,
              const Reply<pb::AuthUserGetResponse>& reply) {
  answer_from_accounts(auth, {AccountsPart::user, request.name()}, reply,
                       [](const kv::Accounts& found, auto& answer) -> std::optional<kv::Denial> {
                         if (found.users.empty()) return kv::Denial::user_not_found;
                         for (const Bytes& role : found.users.front().roles) answer.add_roles(role);
                         return std::nullopt;
                       });
}

void role_get(const AuthContext& auth, const pb::AuthRoleGetRequest& request,
              const Reply<pb::AuthRoleGetResponse>& reply) {
  answer_from_accounts(
      auth, {AccountsPart::role, request.role()}, reply,
      [](const kv::Accounts& found, auto& answer) -> std::optional<kv::Denial> {
        if (found.roles.empty()) return kv::Denial::role_not_found;
        const kv::Role& role = found.roles.front();
        const decltype(role.permissions) all = {{kv::Permission::Type::read_write, kv::KeyRange::of_prefix({})}};
        for (const kv::Permission& one : role.name == kv::root_name ? all : role.permissions) {
          fill(*answer.add_perm(), one);
        }
        return std::nullopt;
      });
}

void user_list(const AuthContext& auth, const pb::AuthUserListRequest& /*request*/,
               const Reply<pb::AuthUserListResponse>& reply) {
  answer_from_accounts(auth, {AccountsPart::names}, reply, [](const kv::Accounts& all, auto& answer) {
    for (const kv::User& user : all.users) answer.add_users(user.name);
    return std::nullopt;
  });
}

void role_list(const AuthContext& auth, const pb::AuthRoleListRequest& /*request*/,
               const Reply<pb::AuthRoleListResponse>& reply) {
  answer_from_accounts(auth, {AccountsPart::names}, reply, [](const kv::Accounts& all, auto& answer) {
    for (const kv::Role& role : all.roles) answer.add_roles(role.name);
    return std::nullopt;
  });
}

void auth_status(const AuthContext& auth, const pb::AuthStatusRequest& /*request*/,
                 const Reply<pb::AuthStatusResponse>& reply) {
  GroupClient& group = auth.group;
  const Sender without_role{.user = group.callers().identify(reply.caller()).user, .requesters = {}};
  group.read_as(without_role, kv::Needs{}, [&group, reply](const auto& read) {
    if (!read && !group.callers().lacks_accounts(read.error())) return reply.refuse(read.error());
    const auto* found = read ? std::get_if<kv::Admitted>(&*read) : nullptr;
    const kv::Admitted state = found == nullptr ? kv::Admitted{.revision = group.reads().highest_revision()} : *found;
    auto answer = answer_at<pb::AuthStatusResponse>(group, state.revision);
    answer.set_enabled(state.is_on);
    answer.set_authrevision(state.rights_revision);
    reply(answer);
  });
}

// --- logins ---

using LoginReply = Reply<pb::AuthenticateResponse>;

// The log line omits the user name, because people sometimes type their password as the name.
void refuse_login(const AuthContext& auth, const LoginReply& reply, const Status& why) {
  ++auth.warnings.unreported;
  if (auth.log && auth.warnings.next <= auth.group.loop().now()) {
    auth.warnings.next = auth.group.loop().now() + failed_login_pause;
    auth.log(LogLevel::warning, "failed logins: " + std::to_string(std::exchange(auth.warnings.unreported, 0)) +
                                    ", the last one from " + reply.caller()->remote());
  }
  reply.refuse(why);
}

void give_token(const AuthContext& auth, const kv::Admitted& login, const std::string& token, const LoginReply& reply) {
  auto answer = answer_at<pb::AuthenticateResponse>(auth.group, login.revision);
  answer.set_token(token);
  reply(answer);
}

void give_jwt(const AuthContext& auth, const kv::Admitted& login, BytesView hash, const LoginReply& reply) {
  const auto token = std::make_shared<std::optional<std::string>>();
  auth.hashes.run(
      reply.answers(), login.user,
      [token, jwt = *auth.credentials.jwt(), claims = auth.credentials.claims_for(login, hash)] {
        *token = jwt.sign(claims);
      },
      [auth, login, token, reply] { *token ? give_token(auth, login, **token, reply) : reply.refuse(cannot_sign); });
}

void log_in(const AuthContext& auth, kv::LogIn login, const LoginReply& reply) {
  std::optional<std::string> token;
  if (!auth.credentials.jwt()) {
    if (auth.credentials.settings().tokens == "simple") token = auth.credentials.draw_token(login);
    if (!token) return reply.refuse(status_of(kv::Denial::wrong_password));
  }
  auth.group.write(nullptr, login, [auth, token, hash = login.hash, reply](const auto& outcome) {
    const auto* done = result_or_end<kv::Admitted>(*reply.answers(), outcome);
    if (done != nullptr) token ? give_token(auth, *done, *token, reply) : give_jwt(auth, *done, hash, reply);
  });
}

void check_password(const AuthContext& auth, const kv::User& user, const Bytes& password, const LoginReply& reply) {
  const auto is_right = std::make_shared<bool>(false);
  auth.hashes.run(
      reply.answers(), user.name,
      [is_right, password, hash = *user.hash] { *is_right = is_password_of(password, hash); },
      [auth, is_right, login = kv::LogIn{.user = user.name, .hash = *user.hash}, reply] {
        *is_right ? log_in(auth, login, reply) : refuse_login(auth, reply, status_of(kv::Denial::wrong_password));
      });
}

// Logs a user in. If authentication is off, replies with the error that makes clients continue without logging in.
void authenticate(const AuthContext& auth, const pb::AuthenticateRequest& request, const LoginReply& reply) {
  const kv::ReadAccounts query{AccountsPart::password, request.name().substr(0, kv::AccountTable::name_bytes_max + 1)};
  read_accounts(auth.group, nullptr, query,
                [auth, password = request.password().substr(0, password_bytes_max), reply](const auto& read) {
                  if (!read) return reply.refuse(read.error());
                  const kv::Accounts& found = read->accounts;
                  if (!found.is_on) return reply.refuse(status_of(kv::Denial::authentication_is_off));
                  if (found.users.empty()) return refuse_login(auth, reply, status_of(kv::Denial::wrong_password));
                  if (!found.users.front().hash) return refuse_login(auth, reply, has_no_password);
                  check_password(auth, found.users.front(), password, reply);
                });
}

template <class Request, class Answer>
void change_plainly(const AuthContext& auth, const Request& request, const Reply<Answer>& reply) {
  write_change(auth, change_of(request), reply);
}

}  // namespace

void add_auth_calls(Methods& methods, ServedGroups groups, HashQueue& hashes, LogSink log) {
  const auto shared = std::make_shared<std::pair<LogSink, LoginWarnings>>(std::move(log), LoginWarnings());
  const auto serve = [&]<class Request, class Answer>(
                         const std::string& name,
                         void (*call)(const AuthContext&, const Request&, const Reply<Answer>&)) {
    constexpr bool is_list = Is<Request, pb::AuthUserListRequest, pb::AuthRoleListRequest, pb::AuthRoleGetRequest>;
    add<Request, Answer>(
        methods, "/etcdserverpb.Auth/" + name, [groups, &hashes, shared, call](const auto& request, const auto& reply) {
          ServedGroup& group = groups.of(*reply.caller());
          const auto run = [&group, &hashes, &with = *shared, call](const Request& asked, const Reply<Answer>& to) {
            call({group.client, group.credentials, hashes, with.first, with.second}, asked, to);
          };
          is_list ? group.whole_lists.run(1, request, reply, run) : run(request, reply);
        });
  };
  serve("AuthEnable", change_plainly<pb::AuthEnableRequest, pb::AuthEnableResponse>);
  serve("AuthDisable", change_plainly<pb::AuthDisableRequest, pb::AuthDisableResponse>);
  serve("AuthStatus", auth_status);
  serve("Authenticate", authenticate);
  serve("UserAdd", change_with_password<pb::AuthUserAddRequest, pb::AuthUserAddResponse>);
  serve("UserGet", user_get);
  serve("UserList", user_list);
  serve("UserDelete", change_plainly<pb::AuthUserDeleteRequest, pb::AuthUserDeleteResponse>);
  serve("UserChangePassword",
        change_with_password<pb::AuthUserChangePasswordRequest, pb::AuthUserChangePasswordResponse>);
  serve("UserGrantRole", change_plainly<pb::AuthUserGrantRoleRequest, pb::AuthUserGrantRoleResponse>);
  serve("UserRevokeRole", change_plainly<pb::AuthUserRevokeRoleRequest, pb::AuthUserRevokeRoleResponse>);
  serve("RoleAdd", change_plainly<pb::AuthRoleAddRequest, pb::AuthRoleAddResponse>);
  serve("RoleGet", role_get);
  serve("RoleList", role_list);
  serve("RoleDelete", change_plainly<pb::AuthRoleDeleteRequest, pb::AuthRoleDeleteResponse>);
  serve("RoleGrantPermission", grant_permission);
  serve("RoleRevokePermission",
        change_plainly<pb::AuthRoleRevokePermissionRequest, pb::AuthRoleRevokePermissionResponse>);
}

}  // namespace zraft::etcd
