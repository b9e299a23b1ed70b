# SPDX-License-Identifier: Apache-2.0
#
# Calls of the etcd API in JSON. An endpoint is HOST:PORT, and keys and values are in base64.
import base64
import contextlib
import http.client
import json
import sys
import urllib.request
from typing import Any

from . import wait

Json = dict[str, Any]

ALL: Json = {"key": "AA==", "range_end": "AA=="}
WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def post(endpoint: str, path: str, request: Json, patience: float = 0, token: str = "") -> http.client.HTTPResponse:
    """Raises HTTPError if the answer is an error, and another OSError if there is none."""
    headers = {"Authorization": token} if token else {}
    sent = urllib.request.Request(f"http://{endpoint}/v3/{path}", json.dumps(request).encode(), headers)
    answer: http.client.HTTPResponse = WITHOUT_PROXY.open(sent, timeout=patience or wait.PATIENCE)
    return answer


def call(endpoint: str, path: str, patience: float = 0, token: str = "", **request: Any) -> Json:
    with post(endpoint, path, request, patience, token) as answer:
        return dict(json.load(answer))


def count(endpoint: str) -> int | None:
    """The number of keys, or nothing if there is no answer."""
    with contextlib.suppress(OSError):
        return int(call(endpoint, "kv/range", count_only=True, **ALL).get("count", 0))
    return None


def watch(endpoint: str, first: int, last: int) -> tuple[int, list[Json]]:
    """The compacted revision, if `first` is before it. Otherwise the events of all keys up to `last`."""
    events: list[Json] = []
    with post(endpoint, "watch", {"create_request": {**ALL, "start_revision": first, "prev_kv": True}}) as answers:
        for result in (json.loads(line)["result"] for line in answers):
            events += result.get("events", [])
            if "compact_revision" in result or (events and int(events[-1]["kv"]["mod_revision"]) == last):
                return int(result.get("compact_revision", 0)), events
    sys.exit(f"the watch at {endpoint} has ended")
