# SPDX-License-Identifier: Apache-2.0
#
# Makes a state machine of an object with marked methods, and turns calls of these methods into commands and queries.
# Everything is in the encoding of _codec.py:
#
#   request    the byte 0xc1, the `since` of the call in four bytes (big endian), [name, arguments, keywords]
#   result     [0, value], [1, names of the exception's classes, its arguments, its attributes], or [2, a refusal]
#   snapshot   [1, attributes that were deleted, all attributes as a map]
#
# A member that skipped a command which its class cannot take would differ from the others, or lose writes at a replay.
# So it stops. To keep such commands out of the log, a caller first sends each new form of a command as a query, with
# a second 0xc1 in front: the *trial*. The answer is 0xc1, followed by the reason if the class cannot take the command.
import annotationlib
import collections
import contextlib
import dataclasses
import functools
import inspect
import itertools
import logging
import sys
import weakref
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, cast, overload

from ._calls import Error, NotApplied
from ._codec import Codec, UnknownError, Used, check_arguments, check_since
from ._command import current_command, running_command

RETURNED, RAISED, REFUSED = range(3)
SNAPSHOT_FORMAT = 1
MARKER = b"\xc1"  # begins no MessagePack
HEADER_SIZE = 5
NO_CALL = "these bytes are no call of a method; use a proxy"
UNFIT = (TypeError, ValueError, AttributeError)  # what the codec raises for a value
CHECKED_CALLS = frozenset({1, 4, 16, 64, 256})  # check_state() runs after these numbers of calls of a command
CHECKED_BYTES_MAX = 1 << 16  # of the state; a larger one would hold up the commands
NO_SELF = (None, inspect.Parameter.VAR_POSITIONAL)  # the kind of the first parameter
CHANGEABLE = (list, dict, set, bytearray, collections.deque)

replicated: set[int] = set()  # the ids of the objects of members


class Method(NamedTuple):
    function: Callable[..., Any]
    is_command: bool
    since: int


def check_plain(function: Any) -> None:
    tests = (inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)
    if not inspect.isfunction(function) or any(test(function) for test in tests):
        raise TypeError(f"{function!r} must be a plain method, without async and yield")


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Does not evaluate the annotations, which may have names that exist only for a type checker, or later."""
    return inspect.signature(function, annotation_format=annotationlib.Format.STRING)


def mark(marked: Any, method: Method) -> Any:
    check_plain(method.function)
    marked._zraft_method = method
    return marked


def mark_of(attribute: Any) -> Method | None:
    """Also finds the mark below staticmethod, property and the like."""
    if not callable(attribute) and not isinstance(attribute, (property, classmethod)):
        return None
    marks = (getattr(one, "_zraft_method", None) for one in
             (attribute, getattr(attribute, "__func__", None), getattr(attribute, "fget", None)))
    return next((one for one in marks if isinstance(one, Method)), None)


@overload
def command[F: Callable[..., Any]](method: F, /) -> F: ...
@overload
def command[F: Callable[..., Any]](*, since: int) -> Callable[[F], F]: ...
def command(method: Any = None, /, *, since: int = 0) -> Any:
    """Marks a method that changes the object. Each member runs it, in the same order; the caller gets its result.

    The caller also gets its exception, and what it has changed until then stays changed. Exceptions that depend on the
    process stop the member instead: MemoryError, RecursionError, ImportError, NameError, OSError with an errno.

    The attributes, arguments and results may be None, numbers, texts, bytes, lists, tuples, dictionaries, sets, deques,
    Decimal, UUID, date, datetime, timedelta, and the dataclasses, enums and named tuples at the top of the class's
    module. No list, dictionary or dataclass may be in the state twice. Anything else raises TypeError, but a bytearray
    that is a result arrives as bytes. If a command puts such a value into the state, the member logs an
    error, and refuses snapshots until the value is gone.

    A member stops at a call that its class cannot take. So a method that a later release adds, or that takes a new
    parameter, class or enum member, needs `since`, the `program_version` of that release. All its calls are then
    refused until all members have that release, and `Member.upgrade` has run. For a new field, see `new_field`.
    """
    if method is None:
        return functools.partial(command, since=since)
    check_since(since)

    @functools.wraps(method)
    def guarded(self: Any, /, *arguments: Any, **keywords: Any) -> Any:
        if id(self) in replicated and running_command() is None:
            raise RuntimeError(f"{method.__name__}() would change only this member: call it through `proxy`, or from "
                               "another command")
        return method(self, *arguments, **keywords)

    return mark(guarded, Method(method, is_command=True, since=since))


def query[F: Callable[..., Any]](method: F, /) -> F:
    """Marks a method that only reads. The leader runs it, and has every command that was acknowledged before."""
    return cast("F", mark(method, Method(method, is_command=False, since=0)))


class Interface:
    """What members and callers know of a class."""

    def __init__(self, kind: type, methods: dict[str, Method]) -> None:
        self.name, self.module, self.methods = kind.__name__, kind.__module__, methods
        loaded = [sys.modules.get(base.__module__) for base in reversed(kind.__mro__)]
        modules = [vars(one) for one in loaded if one is not None]
        self.codec = Codec([*(inspect.unwrap(one.function).__globals__ for one in methods.values()), *modules])

    def name_of(self, exception: type) -> str:
        """The module of the class may be __main__ in one process, and imported in another."""
        return f"{'' if exception.__module__ == self.module else exception.__module__}:{exception.__qualname__}"

    def encode_exception(self, error: Exception) -> bytes:
        def plain(value: Any) -> Any:
            with contextlib.suppress(*UNFIT):
                self.codec.encode([[value]], depth=1)
                return value
            return f"<{type(value).__name__}>"  # its repr() may have an address

        names = [self.name_of(one) for one in type(error).__mro__]
        attributes = {name: plain(value) for name, value in vars(error).items()}
        return self.codec.encode([RAISED, names, [plain(one) for one in error.args], attributes])

    def exception_of(self, names: list[str], arguments: list[Any], attributes: dict[str, Any]) -> Exception:
        """Rebuilds an exception, with the first class in `names` that this process has loaded."""
        known: dict[str, type[Exception]] = {}
        level = [Exception]
        while level:
            known.update((self.name_of(one), one) for one in level)
            level = [below for one in level for below in type.__subclasses__(one)]
        kind = next((known[name] for name in names if name in known), Exception)
        error = Exception()
        with contextlib.suppress(TypeError, ValueError):  # the constructor of a program may take other arguments
            error = kind.__new__(kind)
            error = kind(*arguments) if kind.__module__ == "builtins" else error
        object.__setattr__(error, "args", tuple(arguments))  # it may be a frozen dataclass
        vars(error).update(attributes)
        return error

    def result_of(self, data: bytes) -> Any:
        try:
            how, *rest = self.codec.decode(data)
        except Exception as error:
            raise Error("corrupt", f"the method has run, but its result is not one of {self.name}: {error}; "
                        "use the same class as the members") from error
        if how == RETURNED:
            return rest[0]
        raise self.exception_of(*rest) if how == RAISED else NotApplied("unsupported", rest[0])


interfaces: weakref.WeakKeyDictionary[type, Interface | None] = weakref.WeakKeyDictionary()


def interface_of(kind: type) -> Interface | None:
    """None: the class has no marked methods. Raises TypeError if its state cannot be replicated."""
    if kind not in interfaces:
        attributes = {name: one for base in reversed(kind.__mro__) for name, one in vars(base).items()}
        marked = {name for base in kind.__mro__ for name, one in vars(base).items() if mark_of(one) is not None}
        methods = {name: method_of(kind, name, one) for name, one in attributes.items() if name in marked}
        if methods:
            check_class(kind, attributes)
        interfaces[kind] = Interface(kind, methods) if methods else None
    return interfaces[kind]


def method_of(kind: type, name: str, attribute: Any) -> Method:
    """The function of the result includes the decorators above the mark."""
    if (method := mark_of(attribute)) is None:
        raise TypeError(f"{kind.__name__}.{name} replaces a marked method: mark it with zraft.command or zraft.query")
    if name.startswith("__"):
        raise TypeError(f"a proxy cannot have {kind.__name__}.{name}: give the method a plain name")
    check_plain(attribute)
    if next((one.kind for one in signature_of(attribute).parameters.values()), None) in NO_SELF:
        raise TypeError(f"{kind.__name__}.{name} has no parameter self: give its decorator functools.wraps")
    return method._replace(function=attribute)


def check_class(kind: type, attributes: dict[str, Any]) -> None:
    for name, value in attributes.items():
        is_record = dataclasses.is_dataclass(value) and not isinstance(value, type)
        can_change = isinstance(value, CHANGEABLE) or (is_record and not value.__dataclass_params__.frozen)
        if can_change and not name.startswith("__"):
            raise TypeError(f"{kind.__name__}.{name} belongs to the class, so it would outlive the object: set it in "
                            "__init__, or move a constant to the module")
    if issubclass(kind, CHANGEABLE) or any(vars(base).get("__slots__") for base in kind.__mro__):
        raise TypeError(f"{kind.__name__} must keep its state in plain attributes: give it no __slots__, and do not "
                        "derive it from a collection")


def depends_on_process(error: Exception) -> bool:
    if isinstance(error, OSError):
        return isinstance(error.errno, int)
    if isinstance(error, NameError):
        return not isinstance(error, UnboundLocalError)
    return isinstance(error, (MemoryError, RecursionError, ImportError))


class ObjectMachine:
    """A `StateMachine` around an object."""

    def __init__(self, instance: Any, interface: Interface) -> None:
        self.instance, self.interface, self.codec = instance, interface, interface.codec
        self.first_state = b"".join(self.codec.encode_state(vars(instance)))
        self.first_names = set(vars(instance))
        self.calls: collections.Counter[str] | None = collections.Counter()  # by command; None: no more checks
        replicated.add(id(instance))
        weakref.finalize(instance, replicated.discard, id(instance))

    def apply(self, command: bytes, /) -> bytes:
        """A refusal has the same text in each release, because members compare their results."""
        since = int.from_bytes(command[1:HEADER_SIZE], "big") if command.startswith(MARKER) else 0
        if since and current_command().program_version < since:
            return self.codec.encode([REFUSED, "the call is too new; update all members, and call upgrade()"])
        try:
            if (call := self.decode_call(command)) is None:
                return self.codec.encode([REFUSED, NO_CALL])
            result = self.run(*call, is_command=True)
        except UnknownError as error:
            raise LookupError(f"the log has a call that {self.interface.name} cannot take: {error}. Run a release that "
                              "can, and keep old methods, parameters and fields in later ones") from None
        if self.calls is not None:
            self.calls[call[0]] += 1
            if self.calls[call[0]] in CHECKED_CALLS:
                self.check_state(call[0])
        return result

    def query(self, query: bytes, /) -> bytes:
        is_trial = query.startswith(MARKER * 2)
        try:
            if (call := self.decode_call(query[is_trial:])) is None:
                raise UnknownError(NO_CALL)
            if not is_trial:
                return self.run(*call, is_command=False)
            self.check_call(*call, is_command=True)
            return MARKER
        except UnknownError as error:
            why = f"the members cannot take the call: {error}; use the same classes as they do"
            return MARKER + why.encode() if is_trial else self.codec.encode([REFUSED, why])

    def decode_call(self, request: bytes) -> tuple[str, list[Any], dict[str, Any]] | None:
        """None: no release can decode these bytes. Raises UnknownError if another release can."""
        if not request.startswith(MARKER):
            return None
        try:
            name, arguments, keywords = self.codec.decode(request[HEADER_SIZE:])
        except (MemoryError, UnknownError):
            raise
        except Exception as error:  # noqa: BLE001
            if self.codec.is_well_formed(request[HEADER_SIZE:]):
                raise UnknownError(f"its values cannot be made: {error!r}") from None
            return None
        is_call = type(name) is str and type(arguments) is list and type(keywords) is dict
        return (name, arguments, keywords) if is_call else None

    def function_of(self, name: str, is_command: bool) -> Callable[..., Any]:
        method = self.interface.methods.get(name)
        if method is None or method.is_command != is_command:
            raise UnknownError(f"there is no {'command' if is_command else 'query'} {name}")
        return method.function

    def check_call(self, name: str, arguments: list[Any], keywords: dict[str, Any], is_command: bool) -> None:
        try:
            signature_of(self.function_of(name, is_command)).bind(None, *arguments, **keywords)
        except TypeError as error:
            raise UnknownError(f"{name}() has other parameters: {error}") from None

    def run(self, name: str, arguments: list[Any], keywords: dict[str, Any], is_command: bool) -> bytes:
        function = self.function_of(name, is_command)
        try:
            result = function(self.instance, *arguments, **keywords)
        except Exception as error:
            if is_command and depends_on_process(error):
                raise
            if isinstance(error, TypeError):
                self.check_call(name, arguments, keywords, is_command)
            return self.interface.encode_exception(error)
        try:
            return self.codec.encode([RETURNED, result])
        except Exception as error:
            if is_command and depends_on_process(error):
                raise
            return self.interface.encode_exception(TypeError(f"{name}() has run, but its result is lost: {error}"))

    def check_state(self, command: str) -> None:
        """Reports a state without snapshots long before the first one is due. Members differ in when they check."""
        try:
            sizes = itertools.accumulate(map(len, self.codec.encode_state(vars(self.instance))))
            if all(size <= CHECKED_BYTES_MAX for size in sizes):
                return
        except Exception as error:  # noqa: BLE001
            logging.getLogger("zraft").error("%s has no snapshots after %s(): %s", self.interface.name, command, error)
        self.calls = None

    def snapshot(self) -> Iterator[bytes]:
        state = vars(self.instance)
        head = self.codec.encode([SNAPSHOT_FORMAT, sorted(self.first_names - state.keys()), None])
        return itertools.chain((head[:-1],), self.codec.encode_state(state))  # the state takes the place of None

    def restore(self, state: bytes) -> None:
        """An attribute that a later release has added keeps its first value."""
        number, deleted, attributes = self.codec.decode(state)
        if len(state) > CHECKED_BYTES_MAX:
            self.calls = None
        if number != SNAPSHOT_FORMAT:
            raise ValueError(f"the snapshot has the format {number}: install a later zraft")
        first = {name: value for name, value in self.codec.decode(self.first_state).items() if name not in deleted}
        added = {name: value for name, value in first.items() if name not in attributes}
        object.__setattr__(self.instance, "__dict__", attributes | added)  # in one step, for readers of `machine`


class Call(NamedTuple):
    is_command: bool
    request: bytes
    form: object  # is the same for calls that need the same method, parameters and classes
    result_of: Callable[[bytes], Any]


class Proxy:
    """Has the marked methods of a class, and gives each call to `send`."""

    def __init__(self, kind: type, send: Callable[[Call], Any]) -> None:
        if not isinstance(kind, type) or (interface := interface_of(kind)) is None:
            raise TypeError(f"{kind!r} is no class with methods that are marked by zraft.command or zraft.query")

        def caller_of(name: str, method: Method) -> Callable[..., Any]:
            signature = signature_of(method.function)

            @functools.wraps(method.function)
            def call(*arguments: Any, **keywords: Any) -> Any:
                signature.bind(None, *arguments, **keywords)
                used = Used()
                body = interface.codec.encode([name, list(arguments), keywords], used=used)
                check_arguments((*arguments, *keywords.values()))
                if used.parts:
                    interface.codec.decode(body)  # a value that cannot be made again would stop the members
                since = max(method.since, used.since) if method.is_command else 0
                request = MARKER + since.to_bytes(HEADER_SIZE - 1, "big") + body
                form = (kind, name, len(arguments), frozenset(used.parts.union(keywords)))
                return send(Call(method.is_command, request, form, interface.result_of))

            return call

        vars(self).update({name: caller_of(name, method) for name, method in interface.methods.items()})

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"a proxy has only the methods with zraft.command or zraft.query, and not {name}")

    def __setattr__(self, name: str, value: Any) -> None:
        raise AttributeError(f"only a method that is marked by zraft.command can change {name}")
