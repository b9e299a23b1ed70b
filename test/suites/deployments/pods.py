# SPDX-License-Identifier: Apache-2.0
#
# A Kubernetes whose pods are processes. The API server and the controllers are real. Kubelet below stands in for the
# scheduler, the kubelet, the volumes and DNS: it runs the command of each pod on a Machine, with a read-only root and
# with the pod's volumes, restarts it, and reports its readiness. It knows no images, users or limits, and reads a
# Secret only when a pod starts.
import base64
import contextlib
import http.client
import json
import pathlib
import shutil
import subprocess
import threading
import time
from typing import IO, Any, Self

import kubernetes
from harness import wait
from harness.etcd_cluster import EtcdCluster
from harness.nodes import Server
from harness.programs import BIN
from machines import PATIENCE, Machine, Network, container_of_pod, shell

NAMESPACE = "default"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
CONTROLLERS = "statefulset,job,ttl-after-finished,disruption,garbagecollector,pvc-protection"
ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
ROUND = 0.3  # seconds between two looks at all pods
RESTART = 1  # seconds before a container that has ended starts again

type Json = dict[str, Any]


class Pod:
    def __init__(self, kubelet: Kubelet, pod: Json):
        spec, name = pod["spec"], pod["metadata"]["name"]
        host = f"{name}.{spec['subdomain']}.{NAMESPACE}.svc" if "subdomain" in spec else name
        self.kubelet, self.name, self.is_job = kubelet, name, spec["restartPolicy"] != "Always"
        volumes = {volume["name"]: kubelet.directory_of(volume, pod) for volume in spec.get("volumes", [])}
        (wanted,) = spec["containers"]
        variables = {}
        for source in wanted.get("envFrom", []):
            variables |= {key: value.decode() for key, value in kubelet.secret(source["secretRef"]["name"]).items()}
        mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in wanted.get("volumeMounts", [])}
        if spec.get("automountServiceAccountToken", True):
            mounts[ACCOUNT] = kubelet.account_of(pod)
            variables["KUBERNETES_SERVICE_PORT"] = str(kubelet.api.port)
        self.machine = Machine(kubelet.network, host, "zraft")
        for program in ("zraft", "zraftd"):
            (self.machine.root / "usr/local/bin" / program).unlink(missing_ok=True)
            (self.machine.root / "usr/local/bin" / program).symlink_to(BIN / program)
        script = "mount -t tmpfs none /run\n"
        script += "".join(f"mkdir -p {path}; mount --bind {source} {path}\n" for path, source in mounts.items())
        shell(script + "for path in / /etc /var/lib; do mount -o remount,bind,ro $path; done", *self.machine.enter)
        self.container = container_of_pod(self.machine, pod, variables)
        self.container.log = kubelet.network.logs / f"{name}.log"
        self.container.start()
        self.started = time.monotonic()
        self.reported: tuple[str, bool] | None = None

    def state(self) -> tuple[str, bool]:
        """Returns the phase, and whether the pod is ready. Restarts its container if that is due."""
        status = self.container.process.poll()
        if status == 0 and self.is_job:
            return "Succeeded", False
        if status is not None and time.monotonic() > self.started + RESTART:
            self.container.start()
            self.started = time.monotonic()
        readiness = self.container.probes[-1:]
        return "Running", status is None and all(self.run(*probe).returncode == 0 for probe in readiness)

    def run(self, *command: object, stdin: IO[str] | None = None) -> subprocess.CompletedProcess[str]:
        """As `kubectl exec`."""
        return self.machine.run(*command, environment=self.container.environment, stdin=stdin)

    def end(self) -> None:
        self.container.process.kill()
        self.container.process.wait()
        self.machine.switch_off()
        self.kubelet.network.forget(self.machine.name)


class Missing(Exception):
    """An object that a pod needs does not exist yet."""


class Kubelet(threading.Thread):
    def __init__(self, api: kubernetes.ApiServer, network: Network):
        super().__init__(daemon=True)
        self.api, self.network = api, network
        self.pods: dict[str, Pod] = {}  # by uid
        self.held: set[str] = set()  # pods with these names do not start, as if their machine were down
        self.is_to_end = threading.Event()

    def get(self, path: str) -> Json:
        answer = self.api.begin("GET", f"{CORE}/{path}")
        if answer.status == http.client.NOT_FOUND:
            raise Missing(path)
        return dict(json.load(answer))

    def secret(self, name: str) -> dict[str, bytes]:
        return {key: base64.b64decode(value) for key, value in self.get(f"secrets/{name}")["data"].items()}

    def directory_of(self, volume: Json, pod: Json) -> pathlib.Path:
        """A claim keeps its directory until it is deleted."""
        owner = pod["metadata"]
        if "persistentVolumeClaim" in volume:
            owner = self.get(f"persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")["metadata"]
            if "deletionTimestamp" in owner:
                raise Missing(owner["name"])
        directory = self.network.place / "volumes" / f"{owner['uid']}-{volume['name']}"
        directory.mkdir(parents=True, exist_ok=True)
        for key, value in self.secret(volume["secret"]["secretName"]).items() if "secret" in volume else ():
            (directory / key).write_bytes(value)
        return pathlib.Path(directory)

    def account_of(self, pod: Json) -> pathlib.Path:
        """A directory with what the pod needs to call the API server."""
        account = f"serviceaccounts/{pod['spec']['serviceAccountName']}"
        self.get(account)
        directory = self.directory_of({"name": "account"}, pod)
        (directory / "token").write_text(self.api.ask("POST", f"{CORE}/{account}/token", {}, 201)["status"]["token"])
        shutil.copy(self.api.place / "apiserver.crt", directory / "ca.crt")
        return directory

    def run(self) -> None:
        while not self.is_to_end.wait(ROUND):
            for claim in self.get("persistentvolumeclaims")["items"]:
                if claim["status"]["phase"] == "Pending":
                    path = f"{CORE}/persistentvolumeclaims/{claim['metadata']['name']}/status"
                    self.api.begin("PUT", path, claim | {"status": {"phase": "Bound"}})
            listed = {pod["metadata"]["uid"]: pod for pod in self.get("pods")["items"]}
            for uid in set(self.pods) - set(listed):
                self.pods.pop(uid).end()
            for uid, pod in listed.items():
                with contextlib.suppress(Missing):
                    self.look_after(uid, pod)
        for running in self.pods.values():
            running.end()

    def look_after(self, uid: str, pod: Json) -> None:
        name, running = pod["metadata"]["name"], self.pods.get(uid)
        path = f"{CORE}/pods/{name}"
        if "deletionTimestamp" in pod["metadata"]:
            if running is not None and running.container.process.poll() is None:
                running.container.process.terminate()
            else:
                self.api.begin("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif running is None:
            if name not in self.held and pod["status"]["phase"] == "Pending":
                self.pods[uid] = Pod(self, pod)
                self.api.begin("POST", f"{path}/binding", {"metadata": {"name": name}, "target": {"name": "machine"}})
        elif (state := running.state()) != running.reported:
            since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            condition = {"type": "Ready", "status": str(state[1]), "lastTransitionTime": since}
            pod["status"] |= {"phase": state[0], "conditions": [condition]}
            if self.api.begin("PUT", f"{path}/status", pod).status == http.client.OK:
                running.reported = state

    def pod(self, name: str) -> Pod:
        def find() -> Pod | None:
            assert self.is_alive(), "the kubelet has ended"
            return next((pod for pod in list(self.pods.values()) if pod.name == name), None)

        return wait.until(f"{name} runs", find, PATIENCE)


class Kubernetes:
    """Runs while a `with` block does. It keeps its own objects in a cluster of zraft."""

    def __init__(self, place: pathlib.Path, logs: pathlib.Path):
        self.store = EtcdCluster("zraft", logs)
        self.network = Network(place, logs)
        self.config = place / "kubeconfig"
        self.stack = contextlib.ExitStack()

    def __enter__(self) -> Self:
        programs = kubernetes.install_with_kubeadm()
        api = kubernetes.ApiServer(self.stack.enter_context(self.store), programs / "kube-apiserver")
        self.network.addresses["kubernetes.default.svc"] = "192.0.2.254"
        api.server.flags += ["--advertise-address=192.0.2.254", "--bind-address=0.0.0.0"]  # in a network of its own
        api.server.flags += ["--disable-admission-plugins=PersistentVolumeClaimResize"]  # there is no storage class
        self.stack.callback(api.kill)
        api.start()
        server = {"server": f"https://127.0.0.1:{api.port}", "insecure-skip-tls-verify": True}
        self.config.touch(0o600)
        self.config.write_text(json.dumps({
            "clusters": [{"name": "it", "cluster": server}],
            "users": [{"name": "it", "user": {"token": kubernetes.TOKEN}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
            "current-context": "it",
        }))
        flags = [f"--kubeconfig={self.config}", f"--controllers={CONTROLLERS}"]
        flags += ["--leader-elect=false", "--secure-port=0"]
        controllers = Server("controllers", 0, self.network.logs, [programs / "kube-controller-manager", *flags])
        self.stack.callback(controllers.kill)
        controllers.launch()
        # The namespace accepts only what Kubernetes recommends for pods without privileges.
        namespace = wait.until("the namespace exists", lambda: json.load(api.begin("GET", CORE)).get("spec") and
                               api.ask("GET", CORE))
        namespace["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] = "restricted"
        api.ask("PUT", CORE, namespace)
        self.api, self.kubelet = api, Kubelet(api, self.network)
        self.stack.callback(shutil.rmtree, self.network.place / "volumes", ignore_errors=True)
        self.stack.callback(self.kubelet.join)
        self.stack.callback(self.kubelet.is_to_end.set)
        self.kubelet.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()
