# SPDX-License-Identifier: Apache-2.0
#
# A gRPC client for the etcd API in Python. Its messages are generated from zraft/etcd/messages/*.proto. grpc comes
# from the environment of tools/python_env.sh: call use_python_with_grpc() first.
import base64
import importlib.util
import json
import os
import pathlib
import queue
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
PATIENCE = 30  # seconds for each call


def use_python_with_grpc():
    if importlib.util.find_spec("grpc") is None:
        python = subprocess.check_output([ROOT / "tools/python_env.sh"], text=True).strip()
        os.execv(python, [python, *sys.argv])


def messages(place, name="rpc"):
    """Generates the messages into this directory, and returns the module of one file."""
    subprocess.run(["protoc", f"--proto_path={ROOT}", f"--python_out={place}",
                    *(f"zraft/etcd/messages/{name}.proto" for name in ("auth", "health", "kv", "lock", "rpc"))],
                   check=True)
    sys.path.insert(0, str(place))
    return importlib.import_module(f"zraft.etcd.messages.{name}_pb2")


def call_in_json(address, path, **request):
    """Calls the API with curl, and returns the answer or the error; {} if there is none. `key` and `value` are text."""
    for name in request.keys() & {"key", "value"}:
        request[name] = base64.b64encode(request[name].encode()).decode()
    ran = subprocess.run(["curl", "--silent", f"http://{address}/v3/{path}", "--data", json.dumps(request)],
                         capture_output=True, text=True, timeout=PATIENCE, check=False)
    return json.loads(ran.stdout or "{}")


class Client:
    """Calls of one server: client.KV.Put(key=b"a") returns the answer, and raises grpc.RpcError.

    Each call waits for a connection. Python's grpc reads from its sockets only while a call waits, so calls that fail
    at once would keep it from connecting again.
    """

    def __init__(self, address, rpc):
        import grpc
        self.rpc = rpc
        # By default, a client would wait for up to two minutes before it connects again.
        self.channel = grpc.insecure_channel(address, options=[("grpc.max_reconnect_backoff_ms", 1000)])
        for name, service in rpc.DESCRIPTOR.services_by_name.items():
            setattr(self, name, Service(self.channel, service, rpc))

    def close(self):
        self.channel.close()


class Service:
    def __init__(self, channel, service, rpc):
        self.channel, self.service, self.rpc = channel, service, rpc

    def __getattr__(self, name):
        method = self.service.methods_by_name[name]
        request, answer = (getattr(self.rpc, kind.name) for kind in (method.input_type, method.output_type))
        call = self.channel.unary_unary(f"/{self.service.full_name}/{name}", request.SerializeToString,
                                        answer.FromString)
        return lambda **fields: call(request(**fields), timeout=PATIENCE, wait_for_ready=True)

    def stream(self, name):
        method = self.service.methods_by_name[name]
        return Stream(self.channel, f"/{self.service.full_name}/{name}",
                      *(getattr(self.rpc, kind.name) for kind in (method.input_type, method.output_type)))


class Stream:
    """Requests and answers in both directions."""

    def __init__(self, channel, path, request, answer):
        self.request = request
        self.requests = queue.SimpleQueue()
        call = channel.stream_stream(path, request.SerializeToString, answer.FromString)
        self.answers = call(iter(self.requests.get, None), timeout=PATIENCE, wait_for_ready=True)

    def send(self, **fields):
        self.requests.put(self.request(**fields))

    def next(self):
        return next(self.answers)

    def close(self):
        self.requests.put(None)
        self.answers.cancel()
