// SPDX-License-Identifier: Apache-2.0
//
// All settings. Each has a name, a placeholder for its value, a description, and the field that stores it. The first
// line of the description is shown by --help. All lines are comments in the settings file, so they are short.
#include <utility>

#include "server/setting_kinds.h"
#include "server/settings.h"
#include "zraft/directories/catalogue.h"

namespace zraft::server {
namespace {

constexpr std::int64_t entries_max = 1'000'000'000'000;

constexpr Choice<node::SyncMode> sync_modes[] = {{"durable", node::SyncMode::durable},
                                                 {"leader_dirty", node::SyncMode::leader_dirty},
                                                 {"dirty", node::SyncMode::dirty}};
constexpr Choice<LogLevel> log_levels[] = {{name_of(LogLevel::debug), LogLevel::debug},
                                           {name_of(LogLevel::info), LogLevel::info},
                                           {name_of(LogLevel::warning), LogLevel::warning},
                                           {name_of(LogLevel::error), LogLevel::error}};
constexpr Choice<LogFormat> log_formats[] = {
    {"text", LogFormat::text}, {"json", LogFormat::json}, {"etcd", LogFormat::etcd}};

constexpr Choice<host::Audit> audits[] = {
    {"none", host::Audit::none}, {"admin", host::Audit::admin}, {"writes", host::Audit::writes}};

std::vector<Setting> addresses_and_directories() {
  return {
      text({"name", "NAME", "Name of this node in NAME@HOST:PORT, in log lines and in its data directory.",
            "1 to 64 of the characters a-z A-Z 0-9 . _ -\n"
            "The name cannot be changed once the data directory exists."},
           [](Settings& s) -> auto& { return s.host.host.name; }),
      text({"cluster", "NAME", "Name of the cluster. Nodes with the names of different clusters refuse each other.",
            "1 to 64 of the characters a-z A-Z 0-9 . _ -\n"
            "Empty: any cluster. Clients need no name."},
           [](Settings& s) -> auto& { return s.host.host.cluster; }),
      text({"listen", "HOST:PORT", "Address for connections from other nodes and clients.",
            "Other nodes connect to the HOST:PORT in NAME@HOST:PORT, which must lead to this address.\n"
            "An address other than loopback requires TLS, or insecure."},
           [](Settings& s) -> auto& { return s.host.host.listen; }),
      list({"listen_also", "HOST:PORT,...", "Further addresses that serve like listen.", ""},
           [](Settings& s) -> auto& { return s.host.listen_also; }),
      boolean({"unix_sockets", "", "Take the HOST:PORT of each node as the name of a Unix socket.",
               "The sockets are in the working directory, which all nodes must share. For tests."},
              [](Settings& s) -> auto& { return s.host.uses_unix_sockets; }),
      text({"admin_listen", "HOST:PORT", "Address of the admin port: dashboard, metrics, health checks, HTTP/JSON API.",
            "Empty: 127.0.0.1, with the port of listen plus 1000. none: no admin port.\n"
            "It can write keys. It uses the same TLS settings as listen."},
           [](Settings& s) -> auto& { return s.admin_listen; }),
      text({"etcd_listen", "HOST:PORT", "Address where clients of etcd reach the keys of the group kv: gRPC and JSON.",
            "Empty: 127.0.0.1, with the port of listen plus 2000. none: no such port.\n"
            "Clients of etcd expect port 2379. It uses etcd_tls_cert, or else the TLS settings of listen.\n"
            "Or URLs with commas: http://HOST:PORT, unix://PATH, and with TLS https:// and unixs://."},
           [](Settings& s) -> auto& { return s.etcd_listen; }),
      text({"etcd_metrics_listen", "URL,...", "URLs that serve only the probes and the metrics of the etcd port.",
            "They show no keys, so they need neither TLS nor insecure.\n"
            "Without an admin port, they also serve its metrics and a read-only dashboard."},
           [](Settings& s) -> auto& { return s.etcd_metrics_listen; }),
      boolean({"ports_required", "", "End the process if the admin port or the etcd port cannot be opened.",
               "Otherwise the node serves without the port, and tries again."},
              [](Settings& s) -> auto& { return s.are_ports_required; }),
      text({"data", "DIR", "Data directory of this node. It is created if it does not exist.", ""},
           [](Settings& s) -> auto& { return s.host.data_dir; }),
      text({"log_dir", "DIR", "Directory of the log, for example on a separate disk. Empty: the same as data.",
            "To change it, stop the node and move the files."},
           [](Settings& s) -> auto& { return s.host.log_dir; }),
      text({"snapshot_dir", "DIR", "Directory of the snapshots. Empty: the same as data.",
            "To change it, stop the node and move the files."},
           [](Settings& s) -> auto& { return s.host.snapshot_dir; }),
  };
}

std::vector<Setting> security() {
  return {
      text({"tls_cert", "FILE", "Certificate of this node, for its name. Turns on TLS, with tls_key and tls_ca.",
            "`zraft certs create` makes all three files. Changed files are used without a restart."},
           [](Settings& s) -> auto& { return s.host.tls.cert; }),
      text({"tls_key", "FILE", "Private key of tls_cert.", ""}, [](Settings& s) -> auto& { return s.host.tls.key; }),
      text({"tls_ca", "FILE", "Certificate of the CA that issued the certificates of all nodes and clients.",
            "Connections with another certificate, or without one, are refused."},
           [](Settings& s) -> auto& { return s.host.tls.ca; }),
      boolean({"insecure", "", "Allow other machines to connect without TLS.",
               "Anyone who can reach this node can then read and change everything."},
              [](Settings& s) -> auto& { return s.insecure; }),
  };
}

std::vector<Setting> timeouts_and_log() {
  return {
      list({"spares", "NAME@HOST:PORT,...", "Nodes that replace a voter which has been silent for spare_after.",
            "Give all nodes the same. The voter is removed, and stays out if it returns. Empty: none."},
           [](Settings& s) -> auto& { return s.host.host.spares; }),
      milliseconds({"spare_after", "MS", "Silence of a voter after which a spare replaces it, in milliseconds.",
                    "Choose more than a restart or the maintenance of a node takes. At most 3600000."},
                   40, [](Settings& s) -> auto& { return s.host.host.spare_after; }),
      boolean({"balance_leaders", "", "Spread the leaders of many groups over the nodes.",
               "A leader that you choose with zraft transfer stays. false: this node neither gives nor takes any."},
              [](Settings& s) -> auto& { return s.host.host.balance_leaders; }),
      milliseconds({"election_timeout", "MS", "Minimum election timeout, in milliseconds.",
                    "Each timeout is chosen at random between this value and twice this value. Use at least ten\n"
                    "times the latency to the farthest member, and more than the time of a slow disk write.\n"
                    "10 to 3600000."},
                   10, [](Settings& s) -> auto& { return s.host.host.election_timeout; }),
      milliseconds({"heartbeat_interval", "MS", "Interval of the heartbeats of a leader, in milliseconds.",
                    "0: a fifth of election_timeout. At most half of it."},
                   0, [](Settings& s) -> auto& { return s.host.host.heartbeat_interval; }),
      milliseconds({"request_timeout", "MS", "Timeout for requests without a timeout of their own, in milliseconds.",
                    "0: twice election_timeout. At most 3600000."},
                   0, [](Settings& s) -> auto& { return s.host.host.request_timeout; }),
      bytes({"max_segment_size", "BYTES", "Size of a log file, in bytes or with the suffix K, M or G.",
             "64K to 1G, a multiple of 4096. Two or three files are always preallocated, because this makes\n"
             "durable writes many times faster. On a small disk, a file is at most 1/32 of the disk."},
            [](Settings& s) -> auto& { return s.host.host.max_segment_size; }),
      bytes({"max_log_size", "BYTES", "Target size of the log on disk, for all groups together.",
             "Above it, the groups that need the oldest log files write a snapshot early and drop their entries.\n"
             "Choose more than the busy groups write between two snapshots (snapshot_bytes). 0: no target.\n"
             "On a small disk, the target is at most a quarter of the disk.\n"
             "Up to this size, old log files are also kept for members that are away, so that these need no snapshot."},
            [](Settings& s) -> auto& { return s.host.host.max_log_size; }),
      choice({"log_sync_mode", "MODE", "Durability of acknowledged writes: durable, leader_dirty or dirty.",
              "durable: a write is acknowledged when it is on the disks of a majority. The other modes are\n"
              "faster and UNSAFE: they lose acknowledged writes in a power failure. leader_dirty: the leader\n"
              "counts its own copy before it is on its disk. dirty: no member waits for its disk."},
             sync_modes, [](Settings& s) -> auto& { return s.host.host.sync_mode; }),
  };
}

std::vector<Setting> snapshots() {
  return {
      whole({"max_log_count", "N", "Number of log entries between two snapshots of a group.",
             "After a snapshot, the log is truncated. Members normally write snapshots at the same entries,\n"
             "so an interrupted snapshot transfer can resume from another member. If a snapshot is larger than\n"
             "16M, the next one is due when the log is half as large. 0: no limit."},
            entries_max, [](Settings& s) -> auto& { return s.host.host.snapshots.entries; }),
      bytes({"snapshot_bytes", "BYTES", "Size of the log between two snapshots of a group.",
             "A snapshot is written when this size or max_log_count is reached. The disk needs space for two\n"
             "snapshots, because the old one is removed last. 0: no limit."},
            [](Settings& s) -> auto& { return s.host.host.snapshots.bytes; }),
      bytes({"log_bytes_retained", "BYTES", "Size of the log that is kept before the newest snapshot, per group.",
             "A member that lags further gets entries from the old log files, or fetches the snapshot."},
            [](Settings& s) -> auto& { return s.host.host.log_bytes_retained; }),
      whole({"snapshot_backup", "N", "Number of older snapshots to keep in addition to the newest.", "0 to 1000."},
            1000, [](Settings& s) -> auto& { return s.host.host.snapshot_backups; }),
      hours({"snapshot_backup_age", "HOURS", "Maximum age of older snapshots, relative to the newest, in hours.",
             "0: no limit. The age is measured in cluster time, which stops while the group has no leader.\n"
             "Snapshots above this age are removed when the next one is written. At most 87600."},
            [](Settings& s) -> auto& { return s.host.host.snapshot_backup_age; }),
      bytes({"snapshot_rate", "BYTES", "Maximum rate of all snapshots that this node sends, in bytes per second.",
             "0: no limit. Snapshots have their own connections, but share the network with the log."},
            [](Settings& s) -> auto& { return s.host.host.snapshot_rate; }),
      bytes({"scrub_rate", "BYTES", "Maximum rate of checks for corrupt snapshots and log files, in bytes per second.",
             "All files are checked twice a day, and corrupt snapshots are rewritten. 0: no checks.\n"
             "Snapshots and log files are checked independently, each with this rate."},
            [](Settings& s) -> auto& { return s.host.host.scrub_rate; }),
      text({"snapshot_listener_addr", "HOST", "Address where other nodes fetch snapshots, if it differs from listen.",
            "A host name or an IP address without a port, for example in a separate network. Other nodes\n"
            "must be able to reach it. With 0.0.0.0 they use the address that they already know.\n"
            "Empty: the host of listen."},
           [](Settings& s) -> auto& { return s.snapshot_listener_addr; }),
      whole({"snapshot_listener_port", "PORT", "Port where other nodes fetch snapshots.",
             "0: any free port if snapshot_listener_addr is set, otherwise the port of listen."},
            65'535, [](Settings& s) -> auto& { return s.snapshot_listener_port; }),
  };
}

std::vector<Setting> threads() {
  return {
      count({"shards", "N", "Number of threads that run groups. Each thread has its own log.",
             "1 to 64. A group always runs on the same thread, so more threads help only with many busy groups\n"
             "and many cores. The number can be increased at any start. It can be decreased only if the removed\n"
             "threads have no groups."},
            directories::shards_max, [](Settings& s) -> auto& { return s.host.shards; }),
  };
}

std::vector<Setting> limits() {
  return {
      bytes({"key_bytes_max", "BYTES", "Maximum size of a key, for the backends memory and rocksdb.",
             "Larger writes are refused (too_large)."},
            [](Settings& s) -> auto& { return s.kv.key_bytes_max; }),
      bytes({"value_bytes_max", "BYTES", "Maximum size of a value, for the backends memory and rocksdb.",
             "Larger writes are refused (too_large). Clients of etcd may send 1.5M, unless this is below 1M."},
            [](Settings& s) -> auto& { return s.kv.value_bytes_max; }),
      bytes({"command_bytes_max", "BYTES", "Maximum size of a command, for all backends. At most 64M.",
             "Larger writes are refused (too_large). A cas command contains a key and two values."},
            [](Settings& s) -> auto& { return s.host.host.command_bytes_max; }),
      bytes({"uncommitted_bytes_max", "BYTES", "Maximum size of the uncommitted entries of a leader, per group.",
             "Above it, writes are refused (busy) until the followers have caught up."},
            [](Settings& s) -> auto& { return s.host.host.uncommitted_bytes_max; }),
      bytes({"log_bytes_max", "BYTES", "Maximum size of the log of a group. The whole log is kept in memory.",
             "Above it, writes are refused (busy) until a snapshot is written and the log is truncated."},
            [](Settings& s) -> auto& { return s.host.host.log_bytes_max; }),
      count({"client_links_max", "N", "Maximum number of client connections. Further connections are closed.",
             "Connections from other nodes do not count, so clients cannot block them. The effective limit is\n"
             "at most half of the files that the process may open (ulimit -n)."},
            1'000'000, [](Settings& s) -> auto& { return s.host.host.client_links_max; }),
      bytes({"etcd_request_bytes_max", "BYTES", "Maximum size of a request to the etcd port. 1K to 32M.",
             "Above 1.5M, it raises command_bytes_max, and value_bytes_max unless that is below 1M.\n"
             "Give all nodes the same value."},
            [](Settings& s) -> auto& { return s.etcd.request_bytes; }),
      count({"etcd_operations_max", "N", "Maximum number of operations in a transaction of a client of etcd.",
             "It applies to the comparisons and to each branch. 1 to 100000."},
            100'000, [](Settings& s) -> auto& { return s.etcd.operations; }),
      count({"etcd_connections_max", "N", "Maximum number of connections to the etcd port.",
             "Further ones, and those without memory, get answers only to health checks and /metrics."},
            1'000'000, [](Settings& s) -> auto& { return s.etcd.connections; }),
      count({"etcd_calls_max", "N", "Maximum number of in-flight calls per connection to the etcd port.",
             "Further calls are refused (too many requests). All watches of one stream are one call."},
            1'000'000'000, [](Settings& s) -> auto& { return s.etcd.calls_per_connection; }),
      whole({"etcd_streams_max", "N", "Number of in-flight calls per connection above which clients of etcd wait.",
             "The calls in JSON of all connections count as one connection. 0: clients do not wait."},
            1'000'000'000, [](Settings& s) -> auto& { return s.etcd.streams; }),
      boolean({"etcd_json", "", "Serve the calls of etcd in JSON too, and not only in gRPC.", ""},
              [](Settings& s) -> auto& { return s.has_etcd_json; }),
      milliseconds({"etcd_progress_interval", "MS", "Interval of the progress notices to a quiet watch of etcd.",
                    "In milliseconds, 100 to 3600000. Only watches with progress_notify get them."},
                   100, [](Settings& s) -> auto& { return s.etcd.progress_interval; }),
      milliseconds({"hello_timeout", "MS", "Timeout for the first message on a new connection, in milliseconds.",
                    "After it, the connection is closed. 10 to 3600000."},
                   10, [](Settings& s) -> auto& { return s.host.host.hello_timeout; }),
      bytes({"memory_bytes_max", "BYTES", "Memory that the node may use.",
             "0: the limit of its cgroup or its process, or the memory of the machine. With the flags of etcd,\n"
             "set the variable ZRAFT_MEMORY_BYTES_MAX."},
            [](Settings& s) -> auto& { return s.memory_bytes_max; }),
      bytes({"inbound_bytes_max", "BYTES", "Maximum memory for all incoming connections of a shard.",
             "It contains incomplete requests, and responses that the other side has not read yet. Above the\n"
             "limit, the connection that uses the most memory is closed."},
            [](Settings& s) -> auto& { return s.host.inbound_bytes_max; }),
      count({"requests_per_link_max", "N", "Maximum number of in-flight requests per connection.",
             "Further requests are refused (busy)."},
            1'000'000, [](Settings& s) -> auto& { return s.host.host.requests_per_link_max; }),
      bytes({"link_queue_bytes_max", "BYTES", "Maximum size of the send queue of a connection.",
             "Above it, the connection of a client is closed. Messages to another node are dropped and sent\n"
             "again later."},
            [](Settings& s) -> auto& { return s.host.host.link_queue_bytes_max; }),
      bytes({"watch_history_bytes", "BYTES", "Size of the change history from which watches resume, per group.",
             "An interrupted watch resumes without gaps if the history still has all changes that it missed.\n"
             "Otherwise it reports that changes may be missing."},
            [](Settings& s) -> auto& { return s.host.host.watch_history_bytes; }),
      bytes({"watch_queue_bytes_max", "BYTES", "Maximum size of the send queue of a connection that has watches.",
             "Above it, the watches of this connection end with an error. At most half of link_queue_bytes_max."},
            [](Settings& s) -> auto& { return s.host.host.watch_queue_bytes_max; }),
  };
}

std::vector<Setting> log_output() {
  return {
      choice({"log_level", "LEVEL", "Minimum level of the log lines on stderr: debug, info, warning or error.",
              "SIGHUP rereads this setting."},
             log_levels, [](Settings& s) -> auto& { return s.log_level; }),
      milliseconds({"slow_request", "MS", "Minimum duration of requests that are logged as slow, in milliseconds.",
                    "The log line says where the time went. At most one in a second is logged. 0: none."},
                   0, [](Settings& s) -> auto& { return s.host.host.slow_request; }),
      choice({"audit", "WHAT", "Requests that are logged with the name of the client: none, admin or writes.",
              "admin: changes of groups, members and roles, and refused requests. writes: also writes of keys.\n"
              "Without TLS, clients have no names, and nothing is logged."},
             audits, [](Settings& s) -> auto& { return s.host.host.audit; }),
      choice({"log_format", "FORMAT", "Format of the log lines on stderr: text, or json (one object per line).",
              "etcd: JSON with the keys and levels of the log of etcd."},
             log_formats, [](Settings& s) -> auto& { return s.log_format; }),
      list({"log_output", "FILE,...", "Where the log lines go: stderr, stdout, or the end of files.", ""},
           [](Settings& s) -> auto& { return s.log_outputs; }),
  };
}

}  // namespace

const std::vector<Setting>& all_settings() {
  static const std::vector<Setting> all = [] {
    std::vector<Setting> gathered;
    for (auto part : {addresses_and_directories(), security(), settings_for_tls(), timeouts_and_log(), snapshots(),
                      threads(), limits(), log_output(), settings_for_etcd()}) {
      for (Setting& one : part) gathered.push_back(std::move(one));
    }
    return gathered;
  }();
  return all;
}

}  // namespace zraft::server
