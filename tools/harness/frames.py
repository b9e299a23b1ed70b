# SPDX-License-Identifier: Apache-2.0
#
# The frames of the native protocol (docs/wire_format.md), for tests that speak it themselves.
import struct

HELLO, REQUEST = 1, 3


def crc32c_table() -> list[int]:
    table = []
    for value in range(256):
        for _ in range(8):
            value = (value >> 1) ^ (0x82F63B78 if value & 1 else 0)
        table.append(value)
    return table


TABLE = crc32c_table()


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = (crc >> 8) ^ TABLE[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def header(kind: int, length: int, checksum: int) -> bytes:
    start = struct.pack("<HBBII", 0x465A, 1, kind, length, checksum)
    return start + struct.pack("<I", crc32c(start))


def frame(kind: int, body: bytes) -> bytes:
    return header(kind, len(body), crc32c(body)) + body


def text(value: str) -> bytes:
    return struct.pack("<I", len(value)) + value.encode()


def hello(role: int = 2, version: int = 4) -> bytes:
    start = struct.pack("<HHBQ", version, 4, role, 0)
    return frame(HELLO, start + text("a test") + text("") + struct.pack("<Q", 0) + text(""))
