# SPDX-License-Identifier: Apache-2.0
#
# Turns arguments, results and the state of a replicated object into MessagePack, and back. A value returns with the
# same types, or is refused. Decoding imports nothing, and calls no constructor of the program.
#
# An extension type holds the MessagePack of a list. These numbers are part of stored data, and never change:
#
#   1 tuple, 2 set, 3 frozenset   the items; those of a set in the order of their bytes
#   4 deque                       maxlen, then the items
#   5 int, 6 Decimal, 7 UUID      its text; that of an int is hexadecimal
#   8 date, 9 datetime            its text in ISO 8601
#   10 timedelta                  days, seconds, microseconds
#   11 a class of the program     its name, then the fields of a dataclass or a named tuple as a map, or the name of the
#                                 member of an enum; that of a Flag is a number. A field of new_field() is left out
#                                 while it has its default
import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import itertools
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import msgpack  # type: ignore[import-untyped]

ATOMS = frozenset({type(None), bool, int, float, str, bytes})
DEPTH_MAX = 32  # of nested extension types, because each level recurses through C
ITEMS_IN_PIECE = 1024
LEVELS_MAX = 200  # of all collections in an attribute; far below the depth at which msgpack cannot decode
ARGUMENT_LEVELS_MAX = 100  # so that a command can store an argument, and recurse through it
OWN_CLASS = 11
SINCE = "zraft_since"  # in the metadata of a field
SINCE_MAX = 2**31 - 1  # so that its first byte is never the marker of a trial; see _objects.py
# The only factories that give the same default at each member.
EMPTY = (list, dict, set, collections.deque, tuple, frozenset)
# By type: its number, a function from a value to the list, and a function from the items of the list to the value.
STANDARD: dict[type, tuple[int, Callable[[Any], list[Any]], Callable[..., Any]]] = {
    tuple: (1, list, lambda *items: items),
    set: (2, list, lambda *items: set(items)),
    frozenset: (3, list, lambda *items: frozenset(items)),
    collections.deque: (4, lambda all: [all.maxlen, *all], lambda most, *items: collections.deque(items, most)),
    int: (5, lambda number: [hex(number)], lambda text: int(text, 16)),
    decimal.Decimal: (6, lambda number: [str(number)], decimal.Decimal),
    uuid.UUID: (7, lambda name: [str(name)], uuid.UUID),
    datetime.date: (8, lambda day: [day.isoformat()], datetime.date.fromisoformat),
    datetime.datetime: (9, lambda time: [time.isoformat()], datetime.datetime.fromisoformat),
    datetime.timedelta: (10, lambda time: [time.days, time.seconds, time.microseconds], datetime.timedelta),
}
BY_NUMBER = {number: make for number, _, make in STANDARD.values()}


class UnknownError(LookupError):
    """A call or a value needs a method, a class or a field that this release of the program does not have."""


def check_since(since: int) -> None:
    if not isinstance(since, int) or not 0 <= since <= SINCE_MAX:
        raise ValueError(f"since is {since!r}: give the program_version of the release that adds it")


def new_field(default: Any, *, since: int) -> Any:
    """Declares a field that the release with this `program_version` adds to a dataclass.

    While the field has its default, earlier releases do not see it. A call with another value is refused until
    `Member.upgrade` has run. The default is a plain value, or the class of an empty collection, such as `list`. Later
    releases must keep it.
    """
    check_since(since)
    if any(default is one for one in EMPTY):
        return dataclasses.field(default_factory=default, hash=False, metadata={SINCE: since})
    if type(default) not in ATOMS | (STANDARD.keys() - set(EMPTY)) and not isinstance(default, enum.Enum):
        raise TypeError(f"{default!r} cannot be this default: give a plain value, or a class such as list")
    return dataclasses.field(default=default, metadata={SINCE: since})


def default_of(field: dataclasses.Field[Any]) -> Any:
    factory: Any = field.default_factory
    return factory() if factory in EMPTY else field.default


def is_value_class(kind: object) -> bool:
    if not isinstance(kind, type):
        return False
    if issubclass(kind, enum.Enum) or (issubclass(kind, tuple) and hasattr(kind, "_fields")):
        return True
    has_other_state = any(base.__module__ in ("builtins", "collections") for base in kind.__mro__[:-1])
    return dataclasses.is_dataclass(kind) and not has_other_state


def has_plain_zone(time: Any) -> bool:
    if isinstance(time.tzinfo, datetime.timezone):
        return bool(time.tzname() == datetime.timezone(time.utcoffset()).tzname(None))
    return time.tzinfo is None


def fields_of(value: Any) -> dict[str, Any]:
    fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if others := getattr(value, "__dict__", fields).keys() - fields.keys():
        raise TypeError(f"{type(value).__name__}.{min(others)} would be lost: make it a field of the dataclass")
    return fields


def fields_in_use(value: Any, encode: Callable[[Any], bytes]) -> dict[str, Any]:
    fields = fields_of(value)
    for field in dataclasses.fields(value):
        if SINCE in field.metadata:
            own, default = fields[field.name], default_of(field)
            is_filled = type(own) in EMPTY and len(own) > 0
            if type(own) is type(default) and not is_filled and encode(own) == encode(default):
                del fields[field.name]
    return fields


def items_of(value: Any) -> dict[str, Any]:
    if others := getattr(value, "__dict__", None):
        raise TypeError(f"{type(value).__name__}.{min(others)} would be lost: make it a field of the named tuple")
    return dict(zip(value._fields, value, strict=True))


def content_of(value: Any, encode: Callable[[Any], bytes]) -> Any:
    kind: Any = type(value)
    if isinstance(value, enum.Flag):
        return value.value
    if not isinstance(value, enum.Enum):
        return items_of(value) if isinstance(value, tuple) else fields_in_use(value, encode)
    if kind.__members__.get(value.name) is not value:
        raise TypeError(f"{value!r} cannot be replicated: its class does not list it")
    return value.name


def dataclass_of(kind: type, fields: dict[str, Any]) -> Any:
    """A field that a later release has added gets its default."""
    value: Any = object.__new__(kind)
    for field in dataclasses.fields(kind):
        if field.name not in fields and fields.setdefault(field.name, default_of(field)) is dataclasses.MISSING:
            raise UnknownError(f"the value has no {kind.__name__}.{field.name}: declare that field with new_field()")
        object.__setattr__(value, field.name, fields.pop(field.name))
    if fields:
        raise UnknownError(f"the value has {kind.__name__}.{min(fields)}, which the class lacks")
    return value


def named_tuple_of(kind: Any, fields: dict[str, Any]) -> Any:
    fields = kind._field_defaults | fields
    if others := fields.keys() ^ set(kind._fields):
        raise UnknownError(f"only one of the value and the class has {kind.__name__}.{min(others)}")
    return kind._make(fields[name] for name in kind._fields)


def member_of(kind: Any, content: str | int) -> Any:
    try:
        return kind(content) if issubclass(kind, enum.Flag) else kind[content]
    except (KeyError, ValueError):
        raise UnknownError(f"the value is {content} of {kind.__name__}, which the class lacks") from None


def parts_of(value: Any) -> tuple[bool, Iterable[Iterable[Any]]]:
    """Whether a copy of the value would not be as good as the value, and the collections of its parts."""
    kind = type(value)
    if kind is dict:
        return True, (value, value.values())
    if kind in (list, set, collections.deque):
        return True, (value,)
    if isinstance(value, (tuple, frozenset)) and kind is not msgpack.ExtType:
        return False, (value,)
    if dataclasses.is_dataclass(value) and not isinstance(value, (type, enum.Enum)):
        return not (kind.__dataclass_params__.frozen and kind.__dataclass_params__.eq), (fields_of(value).values(),)
    if isinstance(value, (bytearray, memoryview, msgpack.ExtType, msgpack.Timestamp)):
        raise TypeError(f"a {kind.__name__} would return as another type: use bytes")
    return False, ()


def check_arguments(level: Iterable[Any]) -> None:
    """Refuses what the encoder takes, but would change, or make a burden for the members. Requires: it has no cycle."""
    for _ in range(ARGUMENT_LEVELS_MAX):
        level = [part for value in level if type(value) not in ATOMS for parts in parts_of(value)[1] for part in parts]
        if not level:
            return
    raise ValueError(f"an argument has more than {ARGUMENT_LEVELS_MAX} nested collections")


def refuse_shared_parts(state: dict[str, Any]) -> set[str]:
    """Raises TypeError if a changeable value is in the state twice, because a restore would make two copies of it.

    Returns the names of the attributes that are lists or dictionaries of plain values.
    """
    seen: set[int] = set()
    flat = set()
    for name, attribute in state.items():
        level = [] if type(attribute) in ATOMS else [attribute]
        for count in itertools.count():
            if not level:
                break
            if count == LEVELS_MAX:
                raise TypeError(f"the attribute {name} has more than {LEVELS_MAX} nested collections")
            deeper: list[Any] = []
            for value in level:
                can_change, collections_of_parts = parts_of(value)
                if can_change and id(value) in seen:
                    raise TypeError(f"a {type(value).__name__} in the attribute {name} is in the state twice, and "
                                    "would become two: keep it in one place, and its key in the other")
                if can_change:
                    seen.add(id(value))
                for parts in collections_of_parts:
                    if not ATOMS.issuperset(map(type, parts)):
                        deeper += [part for part in parts if type(part) not in ATOMS]
            if level[0] is attribute and not deeper and type(attribute) in (dict, list):
                flat.add(name)
            level = deeper
    return flat


class Used:
    """What a value needs of the program: its classes with their fields, its enum members, and a `program_version`."""

    def __init__(self) -> None:
        self.parts: set[object] = set()
        self.since = 0

    def note(self, value: Any, content: Any) -> None:
        self.parts.add((type(value), content if isinstance(value, enum.Enum) else tuple(content)))
        for field in dataclasses.fields(value) if dataclasses.is_dataclass(value) and type(content) is dict else ():
            if field.name in content:
                self.since = max(self.since, field.metadata.get(SINCE, 0))


class Codec:
    """Encodes the values of one replicated class. Knows the dataclasses, enums and named tuples of these modules."""

    def __init__(self, modules: Iterable[Mapping[str, Any]]) -> None:
        self.classes = {name: one for names in modules for name, one in list(names.items())
                        if is_value_class(one) and one.__name__ == name}

    def encode(self, value: Any, depth: int = 0, used: Used | None = None) -> bytes:
        """Notes in `used` what the value needs of the program. Raises TypeError or ValueError."""
        if depth > DEPTH_MAX:
            raise ValueError(f"more than {DEPTH_MAX} tuples, sets and dataclasses are nested")
        extend = functools.partial(self.extension_of, depth + 1, used)
        packed: bytes = msgpack.Packer(default=extend, strict_types=True, buf_size=256).pack(value)
        return packed

    def decode(self, data: bytes, depth: int = 0) -> Any:
        if depth > DEPTH_MAX:
            raise ValueError("the value is too deep")
        return msgpack.unpackb(data, ext_hook=functools.partial(self.value_of, depth + 1), strict_map_key=False)

    def is_well_formed(self, data: bytes) -> bool:
        """Does not look into extension types, so the answer is the same for each class."""
        try:
            msgpack.unpackb(data, strict_map_key=False)
        except (ValueError, TypeError):
            return False
        return True

    def encode_state(self, state: dict[str, Any]) -> Iterator[bytes]:
        """Returns the pieces of `encode(state)`. Large, flat attributes are only copied now, and encoded later."""
        flat = refuse_shared_parts(state)
        pieces: list[Iterable[bytes]] = [(msgpack.Packer().pack_map_header(len(state)),)]
        for name, value in state.items():
            is_large = name in flat and len(value) > 1
            try:
                pieces += [(self.encode(name),), self.pieces_of(value.copy()) if is_large else (self.encode(value),)]
            except (TypeError, ValueError) as error:
                raise TypeError(f"the attribute {name} cannot be in a snapshot: {error}") from None
        return itertools.chain.from_iterable(pieces)

    def pieces_of(self, whole: dict[Any, Any] | list[Any]) -> Iterator[bytes]:
        packer = msgpack.Packer()
        header_of = packer.pack_map_header if isinstance(whole, dict) else packer.pack_array_header
        items = iter(whole.items() if isinstance(whole, dict) else whole)
        yield header_of(len(whole))
        count = 1
        while some := type(whole)(itertools.islice(items, count)):
            piece = self.encode(some)[len(header_of(len(some))):]
            count = max(1, min(ITEMS_IN_PIECE, (len(some) << 20) // len(piece)))
            yield piece

    def extension_of(self, depth: int, used: Used | None, value: Any) -> Any:
        kind = type(value)
        if kind is datetime.datetime and (value.fold or not has_plain_zone(value)):
            raise TypeError("a datetime would lose its zone: use astimezone(datetime.timezone.utc)")
        if kind in STANDARD:
            number, list_of, _ = STANDARD[kind]
            items = list_of(value)
            if kind in (set, frozenset):
                items.sort(key=lambda item: self.encode(item, depth))
        elif self.classes.get(kind.__name__) is not kind:
            advice = ("define or import it at the top of the module of the replicated class" if is_value_class(kind)
                      else "use None, numbers, texts, bytes, the built-in collections, dataclasses and enums")
            raise TypeError(f"a {kind.__name__} cannot be replicated: {advice}")
        else:
            number, items = OWN_CLASS, [kind.__name__, content_of(value, self.encode)]
            if used is not None:
                used.note(value, items[1])
        return msgpack.ExtType(number, self.encode(items, depth, used))

    def value_of(self, depth: int, number: int, data: bytes) -> Any:
        items = self.decode(data, depth)
        if number != OWN_CLASS:
            return BY_NUMBER[number](*items)
        name, content = items
        if (kind := self.classes.get(name)) is None:
            raise UnknownError(f"the value has a {name}, and the module of the replicated class has no such class")
        if issubclass(kind, enum.Enum):
            return member_of(kind, content)
        return named_tuple_of(kind, content) if issubclass(kind, tuple) else dataclass_of(kind, content)
