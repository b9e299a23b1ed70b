// SPDX-License-Identifier: Apache-2.0
//
// See embed.h. The parts must be stopped in this order:
//   1. the handles, which send requests
//   2. the threads of all loops but the first, so that their shards are idle
//   3. the host, on the first loop, so that no callback runs at the same time
//   4. the thread of the first loop
//   5. the workers, whose tasks use the files
//   6. the files, which wait for the kernel
//   7. the loops, with their remaining tasks
#include "zraft/host/embed.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "zraft/client/blocking.h"
#include "zraft/client/callback_guard.h"
#include "zraft/host/host.h"
#include "zraft/host/host_memory.h"
#include "zraft/host/local/handle.h"
#include "zraft/monitoring/host_metrics.h"
#include "zraft/net/broken_pipes.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/worker_pool.h"
#include "zraft/node/absolute_path.h"
#include "zraft/node/guarded.h"
#include "zraft/storage/real_files.h"

namespace zraft::host {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds busy_pause{20};
constexpr Duration drain_time_max = Duration::seconds(std::int64_t{365} * 24 * 3600);
constexpr std::size_t memory_for_thread = std::size_t{64} << 20;  // its task takes a few MiB
// Snapshots always take a while, and more of them at a time only compete for the disk.
constexpr Duration snapshot_pool_patience = Duration::milliseconds(500);

thread_local const void* world_of_thread = nullptr;  // for which this thread works

// Waits for the reply to the Answer that `send` gets: the error `stopped`, if the Answer is destroyed without one.
net::Reply wait_for_reply(const std::function<void(Answer)>& send) {
  const auto awaited = std::make_shared<client::Awaited<net::Reply>>();
  const auto at_end = [awaited](void*) { awaited->give(reply_of({Code::stopped, "the node has stopped"})); };
  send([awaited, end = std::shared_ptr<void>(nullptr, at_end)](net::Reply reply) { awaited->give(std::move(reply)); });
  return awaited->wait();
}

// Adds the path of the directory to an error, because the host does not know it.
Error naming(const std::string& directory, Error error) {
  const bool is_of_directory =
      error.code == Code::wrong_owner || error.code == Code::corrupt || error.code == Code::unsupported;
  if (is_of_directory) error.text = directory + ": " + error.text;
  return error;
}

Result<Bytes> data_of(net::Reply reply) {
  if (reply.error.code == Code::not_leader && !reply.leader.empty()) reply.error.text += ": " + reply.leader + " leads";
  if (reply.error.code != Code::ok) return std::unexpected(std::move(reply.error));
  auto* data = std::get_if<net::Data>(&reply.body);
  return data == nullptr ? Bytes() : std::move(data->data);
}

}  // namespace

// The seams of one shard. Members are destroyed from the last to the first, in the order above.
struct ShardWorld {
  [[nodiscard]] Result<> open(const EmbedOptions& options, std::size_t number, std::shared_ptr<net::TlsContext> tls,
                              const std::function<void()>& adopt_thread);
  [[nodiscard]] storage::RealFiles& writing() const { return log_files ? *log_files : *files; }
  [[nodiscard]] storage::RealFiles& snapshots() const { return snapshot_files ? *snapshot_files : *files; }

  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<storage::RealFiles> files;
  std::unique_ptr<storage::RealFiles> log_files;       // null: the same as `files`
  std::unique_ptr<storage::RealFiles> snapshot_files;  // null: the same as `files`
  std::unique_ptr<net::WorkerPool> log_worker;
  std::unique_ptr<net::WorkerPool> worker;
  std::unique_ptr<net::WorkerPool> snapshot_worker;
  std::unique_ptr<net::TcpNetwork> network;
  std::optional<net::LoopThread> thread;
};

Result<> ShardWorld::open(const EmbedOptions& options, std::size_t number, std::shared_ptr<net::TlsContext> tls,
                          const std::function<void()>& adopt_thread) {
  auto opened = net::EventLoop::open();
  if (!opened) return fail(opened);
  loop = std::move(*opened);
  const auto here = [number](const std::string& directory) {
    return number == 0 ? directory : directory + "/" + directories::directory_of_shard(number);
  };
  for (const auto& [directory, to] : {std::pair(options.data_dir, &files), std::pair(options.log_dir, &log_files),
                                      std::pair(options.snapshot_dir, &snapshot_files)}) {
    if (to != &files && (directory.empty() || directory == options.data_dir)) continue;
    auto made = storage::RealFiles::make(*loop, here(directory));
    if (!made) return fail(made);
    *to = std::move(*made);
  }
  for (auto* one : {&log_worker, &worker, &snapshot_worker}) {
    net::WorkerPool::Growth growth{.threads_max = one == &log_worker ? 1 : pool_threads_max, .on_start = adopt_thread};
    growth.job = one == &log_worker ? "log" : one == &worker ? "machine" : "snapshot";
    if (one == &snapshot_worker) growth.patience = snapshot_pool_patience;
    if (options.host.memory != nullptr) {
      const auto of_shard = static_cast<std::size_t>(options.host.memory->account->limit()) / options.shards;
      growth.threads_max = std::min(growth.threads_max, of_shard / memory_for_thread);
    }
    auto pool = net::WorkerPool::start(*loop, one == &log_worker ? 1 : options.worker_threads, std::move(growth));
    if (!pool) return fail(pool);
    *one = std::move(*pool);
  }
  // The links of other nodes count too: they need room for a command, and for the chunks of two snapshots.
  const HostMemory* const memory = options.host.memory.get();
  std::size_t command = options.host.command_bytes_max;
  if (memory != nullptr) command = std::max({command, memory->command_bytes_of_peers, memory->command_bytes_max()});
  const node::Allowance inbound(memory == nullptr ? nullptr : memory->account,
                                {.kind = node::MemoryKind::buffers,
                                 .eighths = 2,
                                 .least = command + (std::size_t{4} << 20),
                                 .most = options.inbound_bytes_max});
  // An operator who expects longer gaps on the links raises the election timeout.
  const Duration network_patience = std::max(net::NetworkSettings{}.dead_after, options.host.election_timeout * 3);
  network = std::make_unique<net::TcpNetwork>(
      *loop, net::NetworkSettings{
                 .connect_timeout = network_patience,
                 .dead_after = network_patience,
                 .inbound_max = options.host.client_links_max + options.host.greeting_links_max + host_links_max,
                 .inbound_bytes_max = inbound,
                 .tls = std::move(tls),
                 .is_unix = options.uses_unix_sockets,
             });
  return {};
}

struct HostInside::World {
  ~World() { stop(); }
  [[nodiscard]] bool is_in_child() const { return process != ::getpid(); }
  void adopt_thread(bool runs_shard = false) const {
    world_of_thread = this;
    hub->adopt_thread(runs_shard);
  }
  // Whether the caller is on a loop or a worker, which stop() joins, or inside stop().
  [[nodiscard]] bool is_host_thread() const { return world_of_thread == this && !is_in_child(); }
  // Whether the caller is a callback or a state machine. These must not wait for the host.
  [[nodiscard]] bool is_own_thread() const { return hub->is_callback_thread() || is_host_thread(); }
  // The reason why a call that waits for the host would never return, or nothing.
  [[nodiscard]] Result<> check_wait(bool is_possible) const;
  [[nodiscard]] Result<> start(const EmbedOptions& options, const Backends& backends, const LogSink& sink);
  [[nodiscard]] Options with_callbacks(const Options& given);
  void on_failure(const MemberEvent& event, const std::function<void(const Error&)>& on_failed);
  void end_if_all_are_down(const Error& why);
  void call_back(const char* name, const std::function<void()>& callback) const;
  [[nodiscard]] Result<> listen_also(const std::vector<std::string>& addresses);
  [[nodiscard]] Result<> run_loops();
  void post(node::Task task);
  [[nodiscard]] int connect_stream();
  void end(Result<> how);
  void stop();

  const ::pid_t process = ::getpid();
  std::string address;
  std::shared_ptr<net::TlsContext> tls;
  bool uses_unix_sockets = false;
  LogSink log_sink;  // may be null
  const std::shared_ptr<MemberHub> hub = MemberHub::make();
  std::shared_ptr<LocalPort> port;

  std::mutex stopping;               // held by the call that stops the host; others wait for it
  std::mutex mutex;                  // guards the next six members
  std::condition_variable has_news;  // about `loading` or `ending`
  bool has_loop = false;
  std::optional<Result<>> loading;  // how it went
  std::optional<Result<>> ending;
  bool is_waited_for = false;
  std::optional<Error> failed_start;  // why a member could not start; wait() decides what follows

  std::mutex speaking;  // for the log sink, which gets one line at a time
  std::vector<ShardWorld> shards;
  std::unique_ptr<Host> host;
  std::vector<std::unique_ptr<node::Listener>> further_listeners;
};

Result<> HostInside::World::start(const EmbedOptions& options, const Backends& backends, const LogSink& sink) {
  if (sink) {
    log_sink = [this, sink](LogLevel level, std::string_view text) {
      const std::lock_guard lock(speaking);
      // If the sink throws, this line is lost, and nothing else.
      static_cast<void>(node::guarded([&]() -> Result<> {
        sink(level, text);
        return {};
      }));
    };
  }
  auto certificates = net::TlsContext::load(options.tls, options.host.name, log_sink, options.tls_rules);
  if (!certificates) return fail(certificates);
  tls = std::move(*certificates);
  shards.resize(options.shards);
  for (std::size_t number = 0; number < shards.size(); ++number) {
    if (Result<> opened = shards[number].open(options, number, tls, [this] { adopt_thread(); }); !opened) {
      return opened;
    }
  }
  {
    const std::lock_guard lock(mutex);
    has_loop = true;
  }
  if (options.catch_signals) {
    if (Result<> caught = shards.front().loop->on_signal([this](int) { end({}); }); !caught) return caught;
  }
  Options wanted = with_callbacks(options.host);
  wanted.seed = net::seed_of_the_system();
  std::vector<Host::Seams> seams;
  for (const ShardWorld& shard : shards) {
    seams.push_back({.loop = *shard.loop,
                     .network = *shard.network,
                     .log_worker = *shard.log_worker,
                     .worker = *shard.worker,
                     .snapshot_worker = *shard.snapshot_worker,
                     .files = *shard.files,
                     .log_files = shard.writing(),
                     .snapshot_files = shard.snapshots(),
                     .on_view = std::bind_front(&MemberHub::on_view, hub.get()),
                     .names_nodes = tls != nullptr && tls->names_nodes()});
  }
  const std::string log_dir = shards.front().log_files ? options.log_dir : options.data_dir;
  auto running = Host::open(std::move(seams), std::move(wanted), backends, log_sink);
  if (!running) return std::unexpected(naming(options.data_dir, running.error()));
  host = std::move(*running);
  address = host->address();
  port = host->port();
  uses_unix_sockets = options.uses_unix_sockets;
  if (Result<> opened = listen_also(options.listen_also); !opened) return opened;
  hub->open({.port = port,
             .network = std::make_shared<net::NetworkSettings>(
                 net::NetworkSettings{.tls = tls, .is_unix = options.uses_unix_sockets}),
             .adopt_thread = [this] { adopt_thread(); },
             .log_sink = log_sink,
             .random = Random(net::seed_of_the_system())});
  if (log_sink) {
    log_sink(LogLevel::info,
             "the log in " + log_dir + " is written by " + std::string(shards.front().writing().method()));
  }
  if (tls != nullptr) post([&loop = *shards.front().loop, own = tls] { net::watch_files(loop, own); });
  if (Result<> run = run_loops(); !run) return run;
  std::unique_lock lock(mutex);
  const auto is_told_to_stop = [this] { return ending && ending->has_value(); };
  has_news.wait(lock, [&] { return loading || is_told_to_stop(); });
  if (loading && !*loading) return std::unexpected(naming(log_dir, loading->error()));
  return {};
}

Options HostInside::World::with_callbacks(const Options& given) {
  Options wanted = given;
  wanted.on_failed = [this, also = given.on_failed](const Error& why) {
    if (also) call_back("on_failed", [&] { also(why); });
    end(std::unexpected(why));
  };
  wanted.on_loaded = [this, also = given.on_loaded](const Result<>& how) {
    if (also) call_back("on_loaded", [&] { also(how); });
    const std::lock_guard lock(mutex);
    loading = how;
    has_news.notify_all();
  };
  wanted.on_member = [this, also = given.on_member, on_failed = given.on_failed](const MemberEvent& event) {
    if (also) return also(event);
    if (event.what == MemberEvent::What::failed) on_failure(event, on_failed);
  };
  return wanted;
}

// Tells a program without Options::on_member that a member has failed.
void HostInside::World::on_failure(const MemberEvent& event, const std::function<void(const Error&)>& on_failed) {
  const Error why{event.why.code, "the member of the group " + event.group + " has failed: " + event.why.text};
  if (on_failed) return call_back("on_failed", [&] { on_failed(why); });
  if (event.is_retried && (event.was_running || event.why.code != Code::bad_request)) return;
  if (const std::lock_guard lock(mutex); !event.was_running && !is_waited_for) return void(failed_start = why);
  end_if_all_are_down(why);
}

void HostInside::World::end_if_all_are_down(const Error& why) {
  if (hub->hears_failures()) return;
  port->submit({.body = net::GetStatus{}}, [this, why](const net::Reply& reply) {
    const auto is_down = [](const net::PeerStatus& member) {
      return member.is(net::MemberRole::stopped, net::MemberRole::damaged, net::MemberRole::removed);
    };
    if (std::ranges::all_of(std::get<net::Status>(reply.body).peers, is_down)) end(std::unexpected(why));
  });
}

void HostInside::World::call_back(const char* name, const std::function<void()>& callback) const {
  const Result<> called = client::call_guarded(name, callback);
  if (!called && log_sink) log_sink(LogLevel::error, called.error().text);
}

Result<> HostInside::World::listen_also(const std::vector<std::string>& addresses) {
  for (const std::string& further : addresses) {
    auto listener = shards.front().network->listen(
        further, [this](std::unique_ptr<node::Link> link) { host->links().accept(std::move(link)); });
    if (!listener) return fail(listener);
    further_listeners.push_back(std::move(*listener));
  }
  return {};
}

// The threads keep the scheduling policy and priority of the process.
Result<> HostInside::World::run_loops() {
  const std::lock_guard lock(mutex);
  for (std::size_t number = 0; number < shards.size(); ++number) {
    auto begun = net::LoopThread::start(*shards[number].loop, "shard-" + std::to_string(number),
                                        [this] { adopt_thread(/*runs_shard=*/true); });
    if (!begun) return fail(begun);
    shards[number].thread.emplace(std::move(*begun));
  }
  return {};
}

Result<> HostInside::World::check_wait(bool is_possible) const {
  if (is_in_child()) {
    return fail(Code::stopped, "this process was forked from the one that runs the node; start a node after fork()");
  }
  if (is_possible) return {};
  return fail(Code::bad_request,
              "blocking call in a callback or state machine of the same node; make this call on another thread");
}

void HostInside::World::post(node::Task task) {
  const std::lock_guard lock(mutex);
  if (has_loop) shards.front().loop->post(std::move(task));
}

// The other end has the identity of this node. If the host has stopped, it is closed with the call.
int HostInside::World::connect_stream() {
  std::array<int, 2> ends{-1, -1};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0) return -1;
  std::unique_ptr<int, void (*)(int*)> far(new int(ends[1]), [](int* socket) {
    if (*socket >= 0) ::close(*socket);
    delete socket;
  });
  port->post(0, [this, far = std::move(far)](Host& running) {
    std::optional<node::Principal> own;
    if (port->facts().names_nodes) own = {.names = {running.options().name}, .may_be_host = true};
    shards.front().network->accept_inner(std::exchange(*far, -1), std::move(own),
                                         [&running](auto link) { running.links().accept(std::move(link)); });
  });
  return ends[0];
}

void HostInside::World::end(Result<> how) {
  const std::lock_guard lock(mutex);
  if (!ending) ending = std::move(how);
  has_news.notify_all();
}

void HostInside::World::stop() {
  const std::lock_guard only_once(stopping);
  const void* const before = std::exchange(world_of_thread, this);  // this thread may destroy state machines
  hub->stop();
  for (std::size_t number = 1; number < shards.size(); ++number) shards[number].thread.reset();
  const auto close = [this] {
    further_listeners.clear();
    host.reset();
    for (ShardWorld& shard : shards) shard.network.reset();
  };
  if (!shards.empty() && shards.front().thread) {
    std::promise<void> gone;
    post([&close, &gone] {
      close();
      gone.set_value();
    });
    gone.get_future().wait();
    shards.front().thread.reset();
  }
  close();  // if start() has failed, and the first loop has no thread
  std::vector<ShardWorld> last;
  {
    const std::lock_guard lock(mutex);
    has_loop = false;
    last = std::move(shards);
    shards.clear();
  }
  for (ShardWorld& shard : last) {
    shard.log_worker.reset();
    shard.worker.reset();
    shard.snapshot_worker.reset();
    shard.snapshot_files.reset();
    shard.log_files.reset();
    shard.files.reset();
  }
  last.clear();
  world_of_thread = before;
  end({});
}

LogSink log_to_stderr(LogLevel least) {
  return [least](LogLevel level, std::string_view text) {
    if (level >= least) net::write_to_stderr("zraft: " + std::string(name_of(level)) + ": " + std::string(text) + "\n");
  };
}

HostInside::HostInside(std::unique_ptr<World> world) : world_(std::move(world)) {}
HostInside::~HostInside() = default;

EmbeddedHost::EmbeddedHost(std::unique_ptr<World> world) : HostInside(std::move(world)) {}

EmbeddedHost::~EmbeddedHost() {
  if (world_->is_in_child()) {
    static_cast<void>(world_.release());  // its threads do not exist here, so they cannot be stopped
    return;
  }
  if (!world_->is_host_thread()) {
    world_->stop();
    return;
  }
  world_->end({});
  run_detached([world = world_.release()] {
    if (world->log_sink) {
      world->log_sink(LogLevel::error,
                      "the node was destroyed by one of its own callbacks or state machines, so it stops on another "
                      "thread and may call them meanwhile; call stop() there, and destroy it when wait() has returned");
    }
    delete world;
  });
}

Result<std::unique_ptr<EmbeddedHost>> EmbeddedHost::start(EmbedOptions options, Backends backends, LogSink log_sink) {
  if (options.data_dir.empty()) return fail(Code::bad_request, "data_dir is empty: name a directory for this node");
  if (options.shards == 0 || options.shards > directories::shards_max) {
    return fail(Code::bad_request, "shards is " + std::to_string(options.shards) + "; it must be from 1 to " +
                                       std::to_string(directories::shards_max));
  }
  if (options.worker_threads == 0) return fail(Code::bad_request, "worker_threads is 0; it must be at least 1");
  node::make_absolute({&options.data_dir, &options.log_dir, &options.snapshot_dir});
  const auto begun = Clock::now();
  const std::chrono::nanoseconds patience(options.busy_patience.ns);
  for (;;) {
    auto world = std::make_unique<World>();
    Result<> started = world->start(options, backends, log_sink);
    if (started) return std::unique_ptr<EmbeddedHost>(new EmbeddedHost(std::move(world)));
    if (started.error().code != Code::busy || Clock::now() - begun >= patience) return fail(started);
    world.reset();
    std::this_thread::sleep_for(busy_pause);
  }
}

const std::string& EmbeddedHost::address() const { return world_->address; }
const std::shared_ptr<net::TlsContext>& HostInside::tls() const { return world_->tls; }
const std::shared_ptr<LocalPort>& HostInside::port() const { return world_->port; }

Result<> HostInside::check_running() const {
  const std::lock_guard lock(world_->mutex);
  if (!world_->ending) return {};
  return *world_->ending ? fail(Code::stopped, "the node was told to stop") : *world_->ending;
}

net::NetworkSettings HostInside::network_settings() const {
  return {.tls = world_->tls,
          .is_unix = world_->uses_unix_sockets,
          .own_address = world_->address,
          .connect_inner = [world = world_.get()] { return world->connect_stream(); }};
}

void HostInside::post(MoveOnlyFunction<void(Host&)> task) {
  if (world_->is_in_child()) return;
  world_->post([world = world_.get(), task = std::move(task)]() mutable {
    if (world->host) task(*world->host);
  });
}

void HostInside::set_page(net::PlainPage page) {
  post([world = world_.get(), page = std::move(page)](Host&) { world->shards.front().network->set_page(page); });
}

void HostInside::submit(net::RequestBody body, Duration timeout, MoveOnlyFunction<void(net::Reply)> done) {
  const std::uint32_t timeout_ms = client::milliseconds_until(Instant{} + timeout, {});  // never 0, the default
  world_->port->submit({.timeout_ms = timeout_ms, .body = std::move(body)}, std::move(done));
}

net::Reply HostInside::call(net::RequestBody body, Duration timeout) {
  if (const Result<> good = world_->check_wait(!world_->is_own_thread()); !good) return reply_of(good);
  return wait_for_reply([&](Answer answer) { submit(std::move(body), timeout, std::move(answer)); });
}

Result<std::unique_ptr<LocalMember>> EmbeddedHost::member(const std::string& group, MemberCallbacks callbacks) {
  if (const Result<> good = world_->check_wait(/*is_possible=*/true); !good) return fail(good);
  auto state = LocalMember::State::make(*world_->hub, group, std::move(callbacks));
  if (!state) return fail(state);
  return std::make_unique<LocalMember>(world_->hub, std::move(*state));
}

Result<Bytes> EmbeddedHost::propose(const std::string& group, Bytes command, Duration timeout) {
  return data_of(call(net::Propose{group, std::move(command)}, timeout));
}

Result<Bytes> EmbeddedHost::query(const std::string& group, Bytes query, Duration timeout) {
  return data_of(call(net::Query{.group = group, .data = std::move(query)}, timeout));
}

Result<std::string> EmbeddedHost::metrics() {
  net::Reply reply = call(net::GetStatus{}, Duration::seconds(1));
  if (reply.error.code != Code::ok) return std::unexpected(std::move(reply.error));
  return data_of(wait_for_reply([&](Answer answer) {
    post([status = std::get<net::Status>(std::move(reply.body)), answer = std::move(answer)](Host& host) mutable {
      answer({.body = net::Data{monitoring::page_of(status.peers, host.load())}});
    });
  }));
}

Result<> EmbeddedHost::drain(Duration timeout) {
  if (Result<> good = world_->check_wait(!world_->is_own_thread()); !good) return good;
  const std::chrono::nanoseconds patience(std::min(timeout, drain_time_max).ns);
  post([](Host& host) { host.announce_end(); });
  const std::size_t left = world_->hub->drain(Clock::now() + patience);
  hand_over();
  if (left == 0) return {};
  return fail(Code::timeout, std::to_string(left) + " proposals have not ended in time; stop() ends them");
}

Result<> EmbeddedHost::wait() {
  if (Result<> good = world_->check_wait(!world_->is_own_thread()); !good) return good;
  std::unique_lock lock(world_->mutex);
  world_->is_waited_for = true;
  if (const std::optional<Error> why = std::exchange(world_->failed_start, std::nullopt)) {
    lock.unlock();
    world_->end_if_all_are_down(*why);
    lock.lock();
  }
  world_->has_news.wait(lock, [this] { return world_->ending.has_value(); });
  return *world_->ending;
}

void EmbeddedHost::hand_over() {
  if (world_->is_in_child()) return;
  std::promise<void> done;
  std::future<void> is_done = done.get_future();
  post([done = std::move(done)](Host& host) mutable {
    host.hand_over([done = std::move(done)]() mutable { done.set_value(); });
  });
  if (!world_->is_own_thread()) is_done.wait();  // also returns if the host stops first, which destroys the promise
}

void EmbeddedHost::stop() {
  if (world_->is_in_child()) return;
  world_->is_own_thread() ? world_->end({}) : world_->stop();
}

}  // namespace zraft::host
