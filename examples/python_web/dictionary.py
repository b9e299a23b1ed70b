#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A replicated dictionary of texts behind HTTP. Start one process for each peer; each serves all keys.

    dictionary.py a@127.0.0.1:7101 --http 8101 --data data/a --peers a@127.0.0.1:7101 b@127.0.0.1:7102 c@127.0.0.1:7103

    curl -X PUT -d hello localhost:8101/greeting
    curl -i localhost:8101/greeting                                  # the header ETag has its version
    curl -X PUT -d bye -H 'If-Match: "3"' localhost:8101/greeting    # 412 unless it still has that version
    curl -X DELETE localhost:8101/greeting

`If-None-Match: *` writes only a new key. After 503 a write has had no effect; after 504 it may have had one.
"""
import argparse
import functools
import json
import logging
import signal
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import zraft

VALUE_BYTES_MAX = 64 * 1024


def matches(condition: object, tag: str | None) -> bool:
    """A condition is `*`, or ETags with commas between them."""
    return tag is not None and any(one.strip() in ("*", tag) for one in str(condition).split(","))


class Dictionary:
    """Commands and answers are JSON. An answer is the status, the ETag and the text."""

    def __init__(self) -> None:
        self.items: dict[str, list[str]] = {}  # the ETag and the text, by key

    def apply(self, command: bytes) -> bytes:
        try:
            key, text, if_match, if_none_match = json.loads(command)
            present = self.items.get(key, [None])[0]
        except (ValueError, TypeError, RecursionError):  # an exception would stop every member
            return json.dumps([HTTPStatus.BAD_REQUEST, None, "the command is invalid"]).encode()
        if if_match is not None and not matches(if_match, present) or matches(if_none_match, present):
            return json.dumps([HTTPStatus.PRECONDITION_FAILED, present, ""]).encode()
        tag = None if text is None else f'"{zraft.current_command().index}"'
        if tag is None:
            self.items.pop(key, None)
        else:
            self.items[key] = [tag, text]
        return json.dumps([HTTPStatus.OK, tag, ""]).encode()

    def query(self, key: bytes) -> bytes:
        item = self.items.get(key.decode())
        return json.dumps([HTTPStatus.OK, *item] if item else [HTTPStatus.NOT_FOUND, None, ""]).encode()

    def snapshot(self) -> bytes:
        return json.dumps(list(self.items.items())).encode()

    def restore(self, state: bytes) -> None:
        self.items = dict(json.loads(state))


class Handler(BaseHTTPRequestHandler):
    timeout = 30  # seconds that a client may be silent

    def __init__(self, member: zraft.Member, *arguments: object) -> None:
        self.member = member
        super().__init__(*arguments)  # type: ignore[arg-type]

    def do_GET(self) -> None:
        try:
            self.answer(*json.loads(self.member.query(self.path.encode())))
        except zraft.Error as error:
            self.answer(HTTPStatus.SERVICE_UNAVAILABLE, None, str(error))

    def do_PUT(self) -> None:
        try:
            length = int(self.headers.get("Content-Length", ""))
            body = self.rfile.read(length) if 0 <= length <= VALUE_BYTES_MAX else b""
            text = body.decode() if len(body) == length else None
        except ValueError:
            text = None
        if text is None:
            self.answer(HTTPStatus.BAD_REQUEST, None, f"send up to {VALUE_BYTES_MAX} bytes of UTF-8, and their length")
        else:
            self.write(text)

    def do_DELETE(self) -> None:
        self.write(None)

    def write(self, text: str | None) -> None:
        if_match, if_none_match = (",".join(self.headers.get_all(name, [])) for name in ("If-Match", "If-None-Match"))
        command = [self.path, text, if_match or None, if_none_match.replace("W/", "")]  # only this one ignores weakness
        try:
            self.answer(*json.loads(self.member.propose(json.dumps(command).encode())))
        except zraft.NotApplied as error:
            self.answer(HTTPStatus.SERVICE_UNAVAILABLE, None, str(error))
        except zraft.OutcomeUnknown as error:
            self.answer(HTTPStatus.GATEWAY_TIMEOUT, None, str(error))

    def answer(self, status: int, tag: str | None, text: str) -> None:
        body = text.encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        if tag is not None:
            self.send_header("ETag", tag)
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 1024  # with the default of 5, a burst of clients loses connections


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("peer", help="this process, as NAME@HOST:PORT")
    parser.add_argument("--peers", nargs="+", required=True, help="the first members")
    parser.add_argument("--http", type=int, required=True, help="port of the web service, on 127.0.0.1")
    parser.add_argument("--data", required=True, help="directory of this process")
    parser.add_argument("--snapshot-entries", type=int, help="commands between two snapshots")
    arguments = parser.parse_args()
    logging.basicConfig(level=logging.INFO)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    name, _, address = arguments.peer.partition("@")
    with zraft.Node(name, address, arguments.data, {"dictionary": Dictionary},
                    snapshot_entries=arguments.snapshot_entries) as node:
        member = node.member("dictionary")
        member.ensure_group(arguments.peers)
        server = Server(("127.0.0.1", arguments.http), functools.partial(Handler, member))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            node.wait()  # it raises an error if the disk or the member fails
        except KeyboardInterrupt:
            node.drain()


if __name__ == "__main__":
    main()
