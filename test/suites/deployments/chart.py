#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs the Helm chart by the commands of docs/kubernetes.md, and deploy/statefulset.yml, in the Kubernetes of pods.py.
# After each step, the store must have all keys that were written before. The logs stay in build/chart.
#
#   test/suites/deployments/chart.py [life] [site] [plain]        (with the Python of tools/python_env.sh)
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parents[2] / "tools"), str(HERE.parent / "archive")]
import kubernetes
from archive_bucket import BUCKET, KEYS, Bucket, weed
from harness import wait
from harness.programs import ALONE, ROOT, conda_programs
from machines import PATH, PATIENCE
from pods import CORE, Kubernetes

PAGE = (ROOT / "docs/kubernetes.md").read_text()
RELEASED = "870c30aa"


def commands_under(heading):
    """The blocks of commands in this section of the page."""
    section = PAGE.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    blocks = re.findall(r"(?m)(?:^    .*\n)+", section)
    return [re.findall(r"(?m)^    (\S.*(?:\n      .*)*)", block) for block in blocks]


class Operator:
    def __init__(self, cluster, name="zraft"):
        self.cluster, self.kubelet, self.name, self.keys = cluster, cluster.kubelet, name, {}
        programs = f"{conda_programs('kubernetes-helm')}:{kubernetes.install_with_kubeadm()}:{PATH}"
        self.environment = {"PATH": programs, "KUBECONFIG": str(cluster.config), "HOME": str(cluster.network.place)}

    def attempt(self, command):
        """Without a kubelet there is no `kubectl exec`, so that enters the namespaces of the pod."""
        if found := re.fullmatch(r"kubectl exec (?:-i )?(\S+) -- (.*?)(?: <(\S+))?", command, re.DOTALL):
            with open(found[3] or os.devnull) as given:
                return self.kubelet.pod(found[1]).run(*shlex.split(found[2]), stdin=given)
        if command.startswith("helm install"):
            command += " --set minReadySeconds=0"  # names are not cached here; plain() keeps the default
        return subprocess.run(command, shell=True, cwd=ROOT, env=self.environment, capture_output=True, text=True,
                              check=False)

    def run(self, *commands, **placeholders):
        for command in commands:
            for name, value in ({"IMAGE": "image"} | placeholders).items():
                command = re.sub(rf"\b{name}\b", str(value), command)
            print(f"  {command}", flush=True)
            ran = self.attempt(command)
            assert ran.returncode == 0, f"{command}:\n{ran.stdout}{ran.stderr}"
        return ran.stdout

    def inside(self, command, number=0):
        return self.attempt(f"kubectl exec {self.name}-{number} -- {command}")

    def expect_health(self, members=3):
        """Waits for the end of a rolling update, compares all keys at each member, and writes one more."""
        self.run(f"kubectl rollout status statefulset/{self.name} --timeout={3 * PATIENCE}s")
        wait.until("the group is healthy", lambda: self.inside("zraft health").returncode == 0, PATIENCE)
        for number in range(members):
            def read(number=number):
                ran = self.inside("etcdctl get --prefix key/", number)
                return ran.returncode == 0 and [ran.stdout.split()]

            (words,) = wait.until("a member serves", read, PATIENCE)
            assert dict(zip(words[::2], words[1::2], strict=True)) == self.keys, f"member {number} has {words}"
        listed = json.loads(self.inside("etcdctl member list --write-out json").stdout)["members"]
        assert len(listed) == members, listed
        key, value = f"key/{len(self.keys)}", str(time.time())
        self.run(f"kubectl exec {self.name}-0 -- etcdctl put {key} {value}")
        self.keys[key] = value

    def lose_volumes(self, *numbers):
        self.run("kubectl delete pvc --wait=false " + " ".join(f"data-{self.name}-{number}" for number in numbers),
                 "kubectl delete pod " + " ".join(f"{self.name}-{number}" for number in numbers))

    def uninstall(self):
        self.run("helm uninstall zraft", f"kubectl wait --for=delete pod --all --timeout={PATIENCE}s")

    def expect_refusal(self, command, words):
        ran = self.attempt(command.replace("IMAGE", "image"))
        assert ran.returncode != 0 and words in ran.stderr, f"{command}: {ran.stderr}"

    def await_log(self, pods, words):
        """Waits until one of these pods has logged the words, and empties their logs."""
        def logs():
            return list(self.cluster.network.logs.glob(f"{pods}.log"))

        wait.until(f"{pods} says: {words}", lambda: any(words in log.read_text() for log in logs()), PATIENCE)
        for log in logs():
            log.write_text("")

    def expect_waiting(self, *numbers):
        """These empty members say that they wait, which they do only after they have asked the others."""
        for number in numbers:
            wait.until("an empty member waits", lambda number=number: re.search(
                rf"{self.name}-{number}@.*forming.*waits", self.inside("zraft status", number).stdout), PATIENCE)
        assert self.inside("etcdctl --command-timeout 3s put second group", numbers[0]).returncode != 0

    def await_backup(self):
        def is_current():
            page = self.kubelet.pod("zraft-backup-0").run("curl", "-s", "127.0.0.1:2381/metrics").stdout
            lags = re.findall(r"(?m)^zraft_archive_lag_seconds\S* (\S+)", page)
            return lags and max(map(float, lags)) < time.time() - begun

        begun = time.time()
        wait.until("the archive has all writes", is_current, PATIENCE)


def check_certificates(operator):
    """The client's certificate opens the service for clients. Nothing else does, and it opens no other port."""
    pod = operator.kubelet.pod("zraft-1")
    for key, value in operator.kubelet.secret("zraft-client").items():
        (pod.machine.root / "etc" / key).write_bytes(value)
    service = "zraft-client.default.svc:2379"
    call = ["curl", "--fail", "--cacert", "/etc/ca.crt", "--resolve", f"{service}:{pod.machine.address}", "--data",
            '{"key": "YQ=="}', f"https://{service}/v3/kv/range"]
    assert pod.run(*call, "--cert", "/etc/tls.crt", "--key", "/etc/tls.key").returncode == 0
    assert pod.run(*call).returncode != 0, "a client without a certificate is served"
    as_client = ["zraft", "--timeout=2", "--tls-cert=/etc/tls.crt", "--tls-key=/etc/tls.key", "get", "greeting"]
    assert pod.run(*as_client).returncode not in (0, 1), "a client is served on the port of the members"
    assert "zraft_has_leader" in pod.run("curl", "-s", "127.0.0.1:2381/metrics").stdout, "the alerts lack their metrics"
    for name in ("zraft-1", "zraft-backup-0"):
        operator.run(f"kubectl exec {name} -- curl --fail --globoff [::1]:2381/metrics")


def check_disruptions(operator):
    def evict(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return operator.cluster.api.begin("POST", f"{CORE}/pods/{name}/eviction", eviction).status

    operator.kubelet.held.add("zraft-2")
    wait.until("one pod may be evicted", lambda: evict("zraft-2") == 201)
    assert evict("zraft-1") == 429, "a second pod was evicted"
    operator.kubelet.held = {"zraft-1"}
    operator.run("kubectl delete pod zraft-1", f"kubectl wait --for=condition=Ready pod/zraft-2 --timeout={PATIENCE}s")
    operator.expect_refusal(commands_under("Upgrade")[0][0], "would stop the group")
    operator.kubelet.held.clear()
    operator.expect_health()


def check_scaling(operator):
    grow, shrink, enlarge = commands_under("Scale")
    operator.run(*grow)
    operator.expect_health(5)
    operator.expect_refusal(shrink[-2], "may still be a member")
    operator.kubelet.held = {"zraft-3", "zraft-4"}
    operator.run("kubectl delete pod zraft-3 zraft-4", "kubectl wait --for=create pod/zraft-3")
    operator.expect_refusal(shrink[-2], "may still be a member")
    operator.kubelet.held = set()
    operator.expect_health(5)
    operator.run(*shrink)
    operator.expect_health()
    operator.kubelet.held = {"zraft-0"}
    operator.run("kubectl delete pod zraft-0", "kubectl wait --for=create pod/zraft-0", enlarge[0])
    operator.expect_refusal(enlarge[1], "enlarge the claims first")
    patch = json.dumps({"spec": {"resources": {"requests": {"storage": "20Gi"}}}})
    operator.run(*(f"kubectl patch pvc data-zraft-{number} --patch '{patch}'" for number in range(3)))
    operator.expect_refusal(enlarge[1], "would stop the group")
    operator.kubelet.held = set()
    operator.run(f"kubectl wait --for=condition=Ready pod/zraft-0 --timeout={PATIENCE}s", enlarge[1])
    operator.expect_health()
    store = json.loads(operator.inside("zraft --output json store kv").stdout)
    assert store["quota_bytes"] == 5461 * 2**20, store


def check_losses(operator):
    operator.run(*commands_under("A volume is lost")[0])
    operator.expect_health()
    # The worst case for a second group: a majority is empty, and the survivor is down.
    operator.kubelet.held.add("zraft-0")
    operator.run("kubectl delete pod zraft-0")
    operator.lose_volumes(1, 2)
    operator.expect_waiting(1, 2)
    operator.kubelet.held.clear()
    wait.until("the survivor answers", lambda: operator.inside("zraft --hosts 127.0.0.1:2380 groups").returncode == 0)
    operator.run(*commands_under("A majority is lost")[0])
    operator.expect_health()
    # By mistake: in a healthy group, and while a member is only down.
    for down, words in ((set(), "Nothing was changed"), ({"zraft-1", "zraft-2"}, "does not answer")):
        operator.kubelet.held = down
        operator.run(*(f"kubectl delete pod {pod}" for pod in down), *commands_under("A majority is lost")[0][:2])
        operator.await_log("zraft-0", words)
        operator.kubelet.held = set()
        operator.expect_health()


def life(cluster):
    operator = Operator(cluster)
    operator.run(*commands_under("Install")[0])
    operator.expect_health()
    check_certificates(operator)
    # All that follows must also work for the users of etcd.
    operator.run(*(f"kubectl exec zraft-0 -- etcdctl {words}" for words in (
        "user add root --no-password", "user grant-role root root", "auth enable")))
    check_disruptions(operator)
    certificate = operator.kubelet.secret("zraft-client")
    operator.run(*commands_under("Upgrade")[0], VERSION="next")
    operator.expect_health()
    assert operator.kubelet.secret("zraft-client") == certificate, "the upgrade has replaced a certificate"
    check_scaling(operator)
    check_losses(operator)

    operator.await_backup()
    moment = f"@{time.time()}"
    operator.await_backup()
    operator.run("kubectl exec zraft-0 -- etcdctl del --prefix key/")
    operator.await_backup()
    (set_back,) = commands_under("Restore")[0]
    operator.kubelet.held = {"zraft-2"}
    operator.run("kubectl delete pod zraft-2")
    assert operator.attempt(set_back.replace("TIME", moment)).returncode != 0
    operator.run("kubectl exec zraft-0 -- etcdctl put still running")
    operator.kubelet.held = set()
    operator.run("kubectl wait --for=create pod/zraft-2",
                 f"kubectl wait --for=condition=Ready pod/zraft-2 --timeout={PATIENCE}s")
    operator.run(set_back, TIME=moment)
    operator.expect_health()

    install = commands_under("Install")[0][0]
    operator.uninstall()
    operator.expect_refusal(install, "set volume.size")
    install = install.replace(" --wait", " --set volume.size=20Gi --wait")
    operator.run(install)
    operator.expect_health()
    assert operator.kubelet.secret("zraft-client")["ca.crt"] == certificate["ca.crt"]

    operator.await_backup()
    operator.uninstall()
    operator.run("kubectl delete pvc --selector app=zraft", install.removesuffix(" --wait"))
    operator.await_log("zraft-create-*", "kv has existed here")
    operator.expect_waiting(0, 1, 2)
    operator.run(*commands_under("Restore")[1])
    operator.expect_health()


def site(cluster):
    """With a bucket, five members and one's own certificates. Then all is lost but the bucket, and then that too."""
    operator, place = Operator(cluster), cluster.network.place
    nodes = ",".join(f"DNS:zraft-{number}" for number in range(5))
    for kind, hosts in (("peer", nodes), ("server", "DNS:*.zraft.default.svc,IP:127.0.0.1")):
        new = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {place}/"
        operator.run(f"{new}ca.key -out {place}/ca.crt -subj /CN={kind}",
                     f"{new}tls.key -out {place}/tls.crt -subj /CN=root -CA {place}/ca.crt -CAkey {place}/ca.key "
                     f"-addext subjectAltName={hosts} -addext basicConstraints=CA:FALSE "
                     "-addext extendedKeyUsage=serverAuth,clientAuth",
                     f"kubectl create secret generic {kind} "
                     + " ".join(f"--from-file={place}/{file}" for file in ("ca.crt", "tls.crt", "tls.key")))
    install = commands_under("Install")[0][0].removesuffix(" --wait")
    install += " --set members=5,tls.peerSecret=peer,tls.serverSecret=server"
    operator.run(f"kubectl create secret generic twin --from-file={place}/ca.crt")
    operator.expect_refusal(f"{install},tls.peerSecret=twin", "different CAs")
    with_bucket = f"{install},backup.bucket=s3://{BUCKET}/site,backup.secret=bucket"
    lose_all = "kubectl delete pvc,configmap --all"
    _, (restore_newest,), (restore_file,) = commands_under("Restore")
    with Bucket(place, 0, host="192.0.2.254") as bucket:
        operator.run(f"kubectl create secret generic bucket --from-literal=AWS_ENDPOINT_URL={bucket.url}"
                     f" --from-literal=AWS_ACCESS_KEY_ID=first --from-literal=AWS_SECRET_ACCESS_KEY={KEYS['first']}")
        operator.run(f"{with_bucket} --wait")
        operator.expect_health(5)
        operator.await_backup()
        operator.uninstall()
        operator.expect_refusal(commands_under("Install")[0][0], "set members=5")
        operator.run(lose_all, with_bucket)
        operator.await_log("zraft-create-*", "has a backup of kv")
        operator.expect_waiting(*range(5))
        operator.run(restore_newest)
        operator.expect_health(5)
        operator.run(f"kubectl wait --for=condition=Complete job --all --timeout={PATIENCE}s")
        operator.await_backup()
    operator.run("kubectl exec zraft-0 -- etcdctl snapshot save /var/lib/zraft/snapshot.db")
    saved = place / "snapshot.db"
    next((place / "volumes").glob("*/snapshot.db")).rename(saved)
    operator.uninstall()
    operator.run(lose_all, f"{install},createGroup=false")
    operator.expect_waiting(*range(5))
    operator.run(restore_file, FILE=saved)
    operator.expect_health(5)


def plain(cluster):
    """deploy/statefulset.yml takes over from that of the last release, and starts anew only when it is told to."""
    operator, apply = Operator(cluster, "etcd"), "kubectl apply -f deploy/statefulset.yml"
    operator.run(f"git show {RELEASED}:deploy/statefulset.yml | kubectl apply -f -",
                 f"kubectl rollout status statefulset/etcd --timeout={PATIENCE}s",
                 "kubectl exec etcd-0 -- etcdctl put key/old 1")
    operator.keys["key/old"] = "1"
    for _ in range(2):
        operator.run(apply)
        operator.expect_health()
    operator.run(f"kubectl wait --for=create configmap/etcd-created --timeout={PATIENCE}s",
                 "kubectl delete -f deploy/statefulset.yml --cascade=foreground --ignore-not-found",
                 "kubectl delete pvc --all", apply)
    operator.await_log("etcd-create-*", "kv has existed here")
    operator.expect_waiting(0, 1, 2)
    operator.run("kubectl delete configmap etcd-created")
    operator.keys = {}
    operator.expect_health()


TESTS = {"life": life, "site": site, "plain": plain}


def main():
    if sys.argv[1:2] == ["--alone"]:
        with (tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as place,
              Kubernetes(pathlib.Path(place), ROOT / "build/chart" / sys.argv[2]) as cluster):
            TESTS[sys.argv[2]](cluster)
        return
    if unknown := set(sys.argv[1:]) - set(TESTS):
        sys.exit(f"chart: there is no test {', '.join(unknown)}: name some of {', '.join(TESTS)}")
    # The tests cannot reach a registry.
    conda_programs("kubernetes-helm")
    kubernetes.install_with_kubeadm()
    weed()
    for test in sys.argv[1:] or TESTS:
        print(f"chart: {test}", flush=True)
        if subprocess.run([*ALONE, sys.executable, "-B", __file__, "--alone", test], check=False).returncode != 0:
            sys.exit(f"chart: {test} has failed; see build/chart/{test}")
    print("chart: all tests have passed")


if __name__ == "__main__":
    main()
