// SPDX-License-Identifier: Apache-2.0
//
// The module zraft._native, which binds zraft_c_node.h for the Python package in zraft/. Its only logic is to decide
// which threads take the interpreter's lock (the GIL):
//
//   - Threads that send heartbeats never take the GIL. They put log lines and outcomes into an Inbox, which Python
//     empties.
//   - A state machine takes the GIL for its first call of a batch, and keeps it until the batch ends.
//   - At shutdown, CPython unwinds any other thread that tries to take the GIL. Unwinding a C++ frame would abort the
//     process, so such a thread sleeps for ever instead. Callbacks use the plain C API of CPython, because a
//     destructor would otherwise touch a Python object during the unwinding.
#include <nanobind/nanobind.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "zraft/c/zraft_c_node.h"

namespace {

namespace nb = nanobind;

constexpr std::size_t log_lines_max = 10'000;  // limit for lines that wait for Python; further lines are dropped

// --- the interpreter's lock ---

thread_local std::optional<PyGILState_STATE> held_lock;  // set while this thread of the library holds the GIL
thread_local bool is_child_of_callback = false;          // true in a process that a callback has forked
thread_local const zraft_command* running_command = nullptr;
std::atomic<bool> is_ending = false;  // Python is shutting down, and may be gone when a callback comes

[[noreturn]] void sleep_for_ever() {
  for (;;) ::pause();
}

template <class Call>
auto or_sleep_for_ever(Call call) {
  try {
    return call();
  } catch (...) {
    sleep_for_ever();
  }
}

template <class Call>
zraft_code with_lock(Call call) {
  return or_sleep_for_ever([&] {
    if (!held_lock) {
      if (is_ending) sleep_for_ever();
      held_lock = PyGILState_Ensure();
    }
    const zraft_code code = call();
    if (is_child_of_callback) ::_exit(0);  // a forked child has none of the library's other threads, so it must exit
    return code;
  });
}

void release_lock() {
  if (held_lock) or_sleep_for_ever([] { PyGILState_Release(*held_lock); });
  held_lock.reset();
}

// --- outcomes and lines of the log ---

struct Event {
  std::uint64_t token = 0;     // identifies the request; for a log line, its level
  const char* code = nullptr;  // the name of the error; null on success and for a log line
  std::string data;            // the result, the error text or the log line
  std::uint64_t number = 0;
  // The outcome of each command, if the request has several; replaces `data`.
  std::optional<std::vector<Event>> items = {};
};

Event event_of(const zraft_outcome* outcome, std::uint64_t token = 0) {
  const zraft_bytes value = zraft_outcome_value(outcome);
  if (zraft_outcome_code(outcome) != ZRAFT_OK) return {token, zraft_outcome_name(outcome), zraft_outcome_text(outcome)};
  Event event{token, nullptr, std::string(static_cast<const char*>(value.data), value.size),
              zraft_outcome_number(outcome)};
  for (std::size_t at = 0; const zraft_outcome* const item = zraft_outcome_item(outcome, at); ++at) {
    (event.items ? *event.items : event.items.emplace()).push_back(event_of(item));
  }
  return event;
}

// Converts an event for Python. In a list of outcomes, a successful command is just its bytes, which saves a tuple.
nb::tuple tuple_of(const Event& event) {
  if (!event.items)
    return nb::make_tuple(event.token, event.code, nb::bytes(event.data.data(), event.data.size()), event.number);
  nb::list items;
  for (const Event& one : *event.items) {
    one.code == nullptr ? items.append(nb::bytes(one.data.data(), one.data.size())) : items.append(tuple_of(one));
  }
  return nb::make_tuple(event.token, event.code, items, event.number);
}

struct Events {
  Events() = default;
  Events(const Events&) = delete;
  ~Events() {
    if (signal >= 0) ::close(signal);
  }

  void add(Event event, std::size_t count_max = SIZE_MAX) {
    const std::lock_guard lock(mutex);
    if (waiting.size() < count_max) waiting.push_back(std::move(event));
    if (waiting.size() > 1) return;
    signal >= 0 ? static_cast<void>(::eventfd_write(signal, 1)) : has_some.notify_one();
  }

  std::mutex mutex;
  std::condition_variable has_some;
  std::vector<Event> waiting;
  int signal = -1;  // an eventfd for an event loop, readable while events wait; -1 if not opened
};

class Inbox {
 public:
  // Returns a callback for the last argument of a request. The callback adds the outcome to this inbox, and on success
  // sets `*is_done`, unless `is_done` is null.
  zraft_outcome* callback(std::uint64_t token, std::shared_ptr<std::atomic<bool>> is_done = nullptr) const {
    return zraft_callback(deliver, new Ticket{events, token, std::move(is_done)});
  }

  // Returns an eventfd that is readable while events wait. Requires: no request uses this inbox yet.
  [[nodiscard]] int open_signal() const { return events->signal = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); }

  // Waits up to `timeout_seconds` for events, appends them to `all`, and returns `all`. The caller supplies the list,
  // so that no event is lost if a signal interrupts the caller.
  [[nodiscard]] nb::list take(nb::list all, double timeout_seconds) const {
    if (timeout_seconds > 0) {
      PyThreadState* const thread = PyEval_SaveThread();
      std::unique_lock lock(events->mutex);
      events->has_some.wait_for(lock, std::chrono::duration<double>(timeout_seconds),
                                [this] { return !events->waiting.empty(); });
      lock.unlock();
      or_sleep_for_ever([thread] { PyEval_RestoreThread(thread); });
    }
    std::unique_lock lock(events->mutex);
    const std::vector<Event> taken = std::exchange(events->waiting, {});
    if (eventfd_t count = 0; events->signal >= 0) ::eventfd_read(events->signal, &count);
    lock.unlock();
    for (const Event& event : taken) all.append(tuple_of(event));
    return all;
  }

  const std::shared_ptr<Events> events = std::make_shared<Events>();

 private:
  struct Ticket {
    std::shared_ptr<Events> events;
    std::uint64_t token;
    std::shared_ptr<std::atomic<bool>> is_done;  // may be null
  };

  static void deliver(void* user, const zraft_outcome* outcome) {
    const std::unique_ptr<Ticket> ticket(static_cast<Ticket*>(user));
    if (zraft_outcome_code(outcome) == ZRAFT_OK && ticket->is_done != nullptr) *ticket->is_done = true;
    ticket->events->add(event_of(outcome, ticket->token));
  }
};

// --- state machines: see Machine in zraft/_machine.py ---

// Converts what a Python method has returned: bytes are its result, a str is an error with the code `failure`, and None
// means that snapshots are unsupported. Releases the reference to `returned`.
zraft_code answer_with(PyObject* returned, zraft_code failure, zraft_answer* answer) {
  if (returned == Py_None) {
    constexpr std::string_view text = "this state machine has no snapshots: give it the methods snapshot and restore";
    zraft_answer_append(answer, {text.data(), text.size()});
    Py_DECREF(returned);
    return ZRAFT_UNSUPPORTED;
  }
  const bool is_ok = returned != nullptr && PyBytes_Check(returned);
  char* data = nullptr;
  Py_ssize_t size = 0;
  if (is_ok) PyBytes_AsStringAndSize(returned, &data, &size);
  const char* const given = is_ok || returned == nullptr ? data : PyUnicode_AsUTF8AndSize(returned, &size);
  if (given != nullptr) zraft_answer_append(answer, {given, static_cast<std::size_t>(size)});
  if (PyErr_Occurred() != nullptr) PyErr_WriteUnraisable(nullptr);
  Py_XDECREF(returned);
  return is_ok ? ZRAFT_OK : failure;
}

struct Machine {
  PyObject* object = nullptr;
  PyObject* apply = nullptr;  // the method `apply` of `object`, looked up once
};

PyObject* bytes_for_python(zraft_bytes data) {
  return PyBytes_FromStringAndSize(static_cast<const char*>(data.data), static_cast<Py_ssize_t>(data.size));
}

zraft_code call_machine(void* machine, const char* method, zraft_bytes data, zraft_code failure, zraft_answer* answer) {
  return with_lock([&] {
    PyObject* const object = static_cast<Machine*>(machine)->object;
    return answer_with(PyObject_CallFunction(object, "sN", method, bytes_for_python(data)), failure, answer);
  });
}

// Stores `made`, the result of a Python call, in `*to`. Returns an error instead if `made` is a str (the call has
// failed) or None (there is no such method).
zraft_code take_object(PyObject* made, PyObject** to, zraft_answer* answer) {
  if (made == nullptr || made == Py_None || PyUnicode_Check(made)) return answer_with(made, ZRAFT_BAD_REQUEST, answer);
  *to = made;
  return ZRAFT_OK;
}

void drop_object(void* object) {
  with_lock([object] {
    Py_XDECREF(static_cast<PyObject*>(object));
    return ZRAFT_OK;
  });
  release_lock();
}

zraft_code create(void* factory, const char* group, void** machine, zraft_answer* answer) {
  Machine made;
  const zraft_code code = with_lock([&] {
    const zraft_code how =
        take_object(PyObject_CallFunction(static_cast<PyObject*>(factory), "s", group), &made.object, answer);
    return how == ZRAFT_OK ? take_object(PyObject_GetAttrString(made.object, "apply"), &made.apply, answer) : how;
  });
  release_lock();
  if (code == ZRAFT_OK) *machine = new Machine(made);
  return code;
}

void destroy(void* machine) {
  const std::unique_ptr<Machine> own(static_cast<Machine*>(machine));
  drop_object(own->apply);
  drop_object(own->object);
}

zraft_code apply(void* machine, const zraft_command* command, zraft_answer* answer) {
  Machine& own = *static_cast<Machine*>(machine);
  running_command = command;
  const zraft_code code = with_lock([&] {
    PyObject* const bytes = bytes_for_python(command->data);
    PyObject* const returned = bytes == nullptr ? nullptr : PyObject_CallFunctionObjArgs(own.apply, bytes, nullptr);
    Py_XDECREF(bytes);
    return answer_with(returned, ZRAFT_STOPPED, answer);
  });
  running_command = nullptr;
  return code;
}

zraft_code query(void* machine, zraft_bytes data, zraft_answer* answer) {
  return call_machine(machine, "query", data, ZRAFT_BAD_REQUEST, answer);
}

// Sets `*task` to a Python function that returns the next piece of the snapshot at each call.
zraft_code snapshot_begin(void* machine, void** task, zraft_answer* answer) {
  PyObject* next = nullptr;
  const zraft_code code = with_lock([&] {
    return take_object(PyObject_CallMethod(static_cast<Machine*>(machine)->object, "snapshot", nullptr), &next, answer);
  });
  release_lock();
  *task = next;
  return code;
}

zraft_code snapshot_next(void* task, zraft_answer* answer) {
  const zraft_code code = with_lock(
      [&] { return answer_with(PyObject_CallNoArgs(static_cast<PyObject*>(task)), ZRAFT_BAD_REQUEST, answer); });
  release_lock();
  return code;
}

zraft_code restore(void* machine, zraft_bytes state, zraft_answer* answer) {
  const zraft_code code = call_machine(machine, "restore", state, ZRAFT_BAD_REQUEST, answer);
  release_lock();
  return code;
}

// --- views ---

PyObject* tuple_of(const zraft_view& view) {
  PyObject* const members = PyList_New(0);
  for (const zraft_peer* const* one = view.members; *one != nullptr && members != nullptr; ++one) {
    PyObject* const member = Py_BuildValue("yiyi", (*one)->peer, (*one)->is_voter, (*one)->note, (*one)->is_lagging);
    if (member != nullptr) PyList_Append(members, member);
    Py_XDECREF(member);
  }
  const auto [term, group_id] = std::pair<unsigned long long, unsigned long long>(view.term, view.group_id);
  const bool has_failed = view.failure != nullptr;
  return Py_BuildValue("iiKKIyyNzy", view.state, view.leads, term, group_id, view.program_version, view.leader,
                       view.self, members, has_failed ? zraft_outcome_name(view.failure) : nullptr,
                       has_failed ? zraft_outcome_text(view.failure) : "");
}

void show_view(void* callback, const zraft_view* view) {
  with_lock([&] {
    PyObject* const returned = PyObject_CallFunction(static_cast<PyObject*>(callback), "(N)", tuple_of(*view));
    returned == nullptr ? PyErr_WriteUnraisable(nullptr) : Py_DecRef(returned);
    return ZRAFT_OK;
  });
  release_lock();
}

// --- nodes. The package keeps every object that a node borrows alive until the node has stopped ---

std::vector<const char*> options_of(const nb::list& texts) {
  std::vector<const char*> options;
  for (const nb::handle text : texts) options.push_back(nb::cast<nb::bytes>(text).c_str());
  options.push_back(nullptr);
  return options;
}

zraft_bytes bytes_of(const nb::bytes& bytes) { return {bytes.data(), bytes.size()}; }

struct Member {
  zraft_member* handle;  // owned by the Node
};

struct Node {
  Node() = default;
  void start(const Inbox& inbox, std::uint64_t token, const nb::list& options, const nb::dict& factories,
             const Inbox& logs) {
    lines = new std::shared_ptr(logs.events);
    process = ::getpid();
    std::deque<zraft_backend> backends;
    std::vector<const zraft_backend*> pointers;
    for (const auto [name, factory] : factories) {
      pointers.push_back(&backends.emplace_back(zraft_backend{
          sizeof(zraft_backend), nb::cast<nb::bytes>(name).c_str(), factory.ptr(), create, destroy, apply, query,
          nullptr, restore, [](void*) { release_lock(); }, snapshot_begin, snapshot_next, drop_object}));
    }
    pointers.push_back(nullptr);
    const auto on_log = [](void* events, zraft_level level, const char* text) {
      (*static_cast<std::shared_ptr<Events>*>(events))->add({level, nullptr, text}, log_lines_max);
    };
    handle = zraft_node_start(options_of(options).data(), pointers.data(), on_log, lines, inbox.callback(token));
  }
  Node(const Node&) = delete;
  // Frees nothing in a forked child, or if the node still runs. The node still runs if Python exits while a state
  // machine hangs.
  ~Node() {
    if (!*has_stopped || process != ::getpid()) return;
    for (zraft_member* const member : members) zraft_member_free(member);
    zraft_node_free(handle);
    delete lines;
  }

  std::shared_ptr<Events>* lines = nullptr;
  zraft_node* handle = nullptr;  // null until start() succeeds; the package calls no other function before that
  std::vector<zraft_member*> members;
  const std::shared_ptr<std::atomic<bool>> has_stopped = std::make_shared<std::atomic<bool>>(false);
  ::pid_t process = 0;  // the process that has started the node
};

// The first two parameters of each request: the inbox that gets the outcome, and the token that identifies it there.
using To = const Inbox&;
using Token = std::uint64_t;
using Ms = std::int64_t;

void add_node(nb::module_& module) {
  nb::class_<Node>(module, "Node")
      .def(nb::init<>())
      .def("start", &Node::start)
      .def_ro("process", &Node::process)
      .def("address", [](Node& node) { return zraft_node_address(node.handle); })
      .def("metrics", [](Node& node, To to, Token token) { zraft_node_metrics(node.handle, to.callback(token)); })
      .def("wait", [](Node& node, To to, Token token) { zraft_node_wait(node.handle, to.callback(token)); })
      .def("drain",
           [](Node& node, To to, Token token, Ms ms) { zraft_node_drain(node.handle, ms, to.callback(token)); })
      .def("stop",
           [](Node& node, To to, Token token) { zraft_node_stop(node.handle, to.callback(token, node.has_stopped)); })
      .def("member", [](Node& node, To to, Token token, const nb::bytes& group, const nb::tuple& on_view) {
        PyObject* const callback = on_view.size() == 0 ? nullptr : on_view[0].ptr();
        zraft_member* const member =
            zraft_node_member(node.handle, group.c_str(), callback ? show_view : nullptr, callback, to.callback(token));
        if (member != nullptr) zraft_member_wait_for_room(member);
        return Member{node.members.emplace_back(member)};
      });
}

template <auto request>
void with_timeout(Member& member, To to, Token token, Ms ms) {
  request(member.handle, ms, to.callback(token));
}
template <auto request, class Handle = Member>
void with_bytes(Handle& to_group, To to, Token token, const nb::bytes& data, Ms ms) {
  request(to_group.handle, bytes_of(data), ms, to.callback(token));
}
template <auto request, class Handle = Member>
void with_many(Handle& to_group, To to, Token token, const nb::list& commands, Ms ms) {
  std::vector<zraft_bytes> all;
  all.reserve(commands.size());
  for (const nb::handle command : commands) all.push_back(bytes_of(nb::cast<nb::bytes>(command)));
  request(to_group.handle, all.data(), all.size(), ms, to.callback(token));
}
template <auto request>
void with_options(Member& member, To to, Token token, const nb::list& options, Ms ms) {
  request(member.handle, options_of(options).data(), ms, to.callback(token));
}

void add_member(nb::module_& module) {
  nb::class_<Member>(module, "Member")
      .def("view",
           [](Member& member) {
             const std::unique_ptr<zraft_view, void (*)(zraft_view*)> view(zraft_member_view(member.handle),
                                                                           zraft_view_free);
             return nb::steal(tuple_of(*view));
           })
      .def("propose", with_bytes<zraft_member_propose>)
      .def("propose_many", with_many<zraft_member_propose_many>)
      .def("propose_in_term",
           [](Member& member, To to, Token token, std::uint64_t term, std::uint64_t group_id, const nb::bytes& command,
              Ms ms) {
             zraft_member_propose_in_term(member.handle, term, group_id, bytes_of(command), ms, to.callback(token));
           })
      .def("query", with_bytes<zraft_member_query>)
      .def("read_barrier", with_timeout<zraft_member_read_barrier>)
      .def("ensure_group", with_options<zraft_member_ensure_group>)
      .def("change_members", with_options<zraft_member_change_members>)
      .def("transfer_leadership",
           [](Member& member, To to, Token token, const nb::bytes& peer, Ms ms) {
             zraft_member_transfer_leadership(member.handle, peer.c_str(), ms, to.callback(token));
           })
      .def("destroy", with_timeout<zraft_member_destroy>)
      .def("take_snapshot", with_timeout<zraft_member_take_snapshot>)
      .def("upgrade", with_timeout<zraft_member_upgrade>);
}

// A client's callbacks never take the GIL, so the destructor can hold the GIL while it waits for the callbacks.
struct Remote {
  Remote(To to, const nb::list& options) : handle(zraft_remote_connect(options_of(options).data(), to.callback(0))) {}
  Remote(const Remote&) = delete;
  ~Remote() { zraft_remote_free(handle); }

  zraft_remote* const handle;  // null if connecting has failed; the package then makes no requests
};

void add_remote(nb::module_& module) {
  nb::class_<Remote>(module, "Remote")
      .def(nb::init<To, const nb::list&>())
      .def("propose", with_bytes<zraft_remote_propose, Remote>)
      .def("propose_many", with_many<zraft_remote_propose_many, Remote>)
      .def("query", with_bytes<zraft_remote_query, Remote>);
}

}  // namespace

NB_MODULE(_native, module) {
  nb::set_leak_warnings(false);  // a program need not close its node
  nb::class_<Inbox>(module, "Inbox")
      .def(nb::init<>())
      .def("open_signal", &Inbox::open_signal)
      .def("take", &Inbox::take);
  ::pthread_atfork(nullptr, nullptr, [] { is_child_of_callback = held_lock.has_value(); });
  Py_AtExit([] { is_ending = true; });
  add_node(module);
  add_member(module);
  add_remote(module);
  module.def("is_in_callback", [] { return held_lock && !is_child_of_callback; });
  module.def("end_callbacks", [] { is_ending = true; });
  module.def("running_command", []() -> nb::object {
    const zraft_command* const command = running_command;
    if (command == nullptr) return nb::none();
    return nb::make_tuple(command->index, command->term, command->time_ns, command->program_version);
  });
}
