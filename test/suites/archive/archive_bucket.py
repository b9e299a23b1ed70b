# SPDX-License-Identifier: Apache-2.0
#
# SeaweedFS from conda-forge as a real server for S3, behind a proxy that can disturb its answers.
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import random
import socket
import subprocess
import threading
from typing import Any, Self

from harness import wait
from harness.nodes import Server
from harness.ports import free_port
from harness.programs import conda_programs

BUCKET = "backups"
KEYS = {"first": "the-first-secret", "second": "the-second-secret"}
DISTURBANCES = ("slow_down", "drop_request", "drop_answer", "cut_answer", "error_with_200")
ERROR = b"<Error><Code>%s</Code><Message>The test disturbs this request.</Message></Error>"


def weed() -> pathlib.Path:
    return conda_programs("seaweedfs") / "weed"


class Proxy(http.server.ThreadingHTTPServer):
    def __init__(self, target: int, seed: int, host: str):
        super().__init__((host, 0), Forwarder)
        self.target = target
        self.dice = random.Random(seed)
        self.disturbed_share = 0.0
        self.next_joins: list[str] = []  # the disturbances of the next requests that complete an upload
        self.requests: list[str] = []
        self.key_id = ""  # of the last request

    def handle_error(self, *_: Any) -> None:
        """Clients are killed."""


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def log_message(self, *_: Any) -> None:
        pass

    def answer(self, status: int, headers: list[tuple[str, str]], body: bytes, is_cut: bool = False) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if is_cut else body)

    def forward(self) -> None:
        proxy, size = self.server, int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        proxy.requests.append(f"{self.command} {self.path}")
        proxy.key_id = self.headers.get("Authorization", "").partition("Credential=")[2].partition("/")[0]
        fault = proxy.dice.choice(DISTURBANCES) if proxy.dice.random() < proxy.disturbed_share else ""
        if self.command == "POST" and "uploadId" in self.path and proxy.next_joins:
            fault = proxy.next_joins.pop(0)
        self.close_connection = fault.startswith(("drop", "cut")) or len(body) < size
        if fault == "drop_request" or len(body) < size:
            return
        if fault == "slow_down" or (fault == "error_with_200" and self.command != "POST"):
            return self.answer(503, [], ERROR % b"SlowDown")
        if fault == "error_with_200":
            return self.answer(200, [], b"\n \n" + ERROR % b"InternalError")
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.target)) as link:
            link.request(self.command, self.path, body, {k: v for k, v in self.headers.items() if k != "Expect"})
            reply = link.getresponse()
            content = reply.read()
        if fault != "drop_answer":
            self.answer(reply.status, reply.getheaders(), content, is_cut=fault == "cut_answer")

    do_GET = do_PUT = do_POST = do_DELETE = forward


class Bucket:
    """While a `with` block runs, the environment of this process leads zraft to the bucket."""

    def __init__(self, place: pathlib.Path, seed: int, host: str = "127.0.0.1"):
        self.place = place
        self.credentials = place / "credentials"
        (place / "weed").mkdir(parents=True)
        actions = ["Admin", "Read", "Write", "List"]
        users = [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": secret}], "actions": actions}
            for key, secret in KEYS.items()
        ]
        (place / "users.json").write_text(json.dumps({"identities": users}))
        self.server = Server("seaweedfs", free_port(), place)
        flags = [f"-dir={place / 'weed'}", "-ip=127.0.0.1", "-volume.max=100", "-master.volumeSizeLimitMB=1024", "-s3"]
        flags += [f"-s3.config={place / 'users.json'}", f"-s3.port={self.server.port}", "-s3.port.iceberg=0"]
        flags += [f"-{part}.port={free_port()}" for part in ("master", "volume", "filer")]
        flags += [f"-{part}.port.grpc={free_port()}" for part in ("master", "volume", "filer", "s3")]
        flags += [f"-{part}.localSocket={place / part}" for part in ("filer", "s3")]
        self.server.flags = [weed(), "server", *flags]
        self.proxy = Proxy(self.server.port, seed, host)
        self.url = f"http://{host}:{self.proxy.server_port}"

    def __enter__(self) -> Self:
        self.server.launch()
        wait.until("SeaweedFS has the bucket", lambda: self.curl("PUT", "").returncode == 0, 120)
        wait.until("SeaweedFS takes objects", lambda: self.curl("PUT", "/ready", "-d1").returncode == 0, 120)
        threading.Thread(target=self.proxy.serve_forever, daemon=True).start()
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ["AWS_ENDPOINT_URL"] = self.url
        os.environ["AWS_SHARED_CREDENTIALS_FILE"] = os.environ["AWS_CONFIG_FILE"] = str(self.credentials)
        os.environ["no_proxy"] = "127.0.0.1"
        self.use_key("first")
        return self

    def __exit__(self, *_: object) -> None:
        self.proxy.shutdown()
        self.proxy.socket.shutdown(socket.SHUT_RDWR)
        self.server.kill()

    def use_key(self, key: str, secret: str = "") -> None:
        """Writes the file as an editor of Windows does."""
        lines = ["\ufeff[default]", f"aws_access_key_id = {key}", f"aws_secret_access_key={secret or KEYS[key]}", ""]
        self.credentials.with_suffix(".new").write_bytes("\r\n".join(lines).encode())
        self.credentials.with_suffix(".new").rename(self.credentials)

    def curl(self, method: str, path: str, *more: str) -> subprocess.CompletedProcess[str]:
        """Asks the server itself."""
        command = ["curl", "--noproxy", "*", "-sf", "-X", method, "--aws-sigv4", "aws:amz:us-east-1:s3", *more]
        command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-u", f"first:{KEYS['first']}"]
        url = f"http://{self.server.address}/{BUCKET}{path}"
        return subprocess.run([*command, url], capture_output=True, text=True, check=False)
