#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# What helm renders from the chart, without a cluster. deploy/statefulset.yml must be such a rendering; REWRITE=1 writes
# it anew. test/suites/deployments/chart.py runs the chart.
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import yaml

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tools"))
from harness.programs import ROOT, conda_programs

CHART = ROOT / "deploy/helm/zraft"
HELM = conda_programs("kubernetes-helm") / "helm"
HEAD = """\
# SPDX-License-Identifier: Apache-2.0
#
# Three members in Kubernetes, without TLS and without a backup: every pod that can reach them can read, write and
# destroy everything. Clients use etcd-client:2379. Push the image (deploy/Dockerfile) to your registry, and name it
# below, twice. docs/kubernetes.md has the Helm chart from which test/chart_test.py generates this file.
#   kubectl apply -f deploy/statefulset.yml
"""


def template(*arguments, name="zraft"):
    return subprocess.run([HELM, "template", name, CHART, *arguments], capture_output=True, text=True, check=False)


def rendered(*values, flags=()):
    """Without TLS, because new keys take long."""
    ran = template("--set=image.repository=image,tls.enabled=false", *(f"--set={value}" for value in values), *flags)
    assert ran.returncode == 0, ran.stderr
    return {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(ran.stdout) if one}


def settings(*values, flags=()):
    (container,) = rendered(*values, flags=flags)["StatefulSet", "zraft"]["spec"]["template"]["spec"]["containers"]
    return dict(flag.removeprefix("--").split("=", 1) for flag in container["args"])


class Chart(unittest.TestCase):
    def test_it_passes_the_lint_of_helm(self):
        ran = subprocess.run([HELM, "lint", "--strict", "--set=image.repository=image", CHART], check=False)
        self.assertEqual(ran.returncode, 0)

    def test_it_has_the_version_of_zraft(self):
        version = re.search(r"project\(zraft VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
        self.assertEqual((chart["version"], chart["appVersion"]), (version, version))

    def test_the_members_spread_over_machines_without_a_zone(self):
        pod = rendered()["StatefulSet", "zraft"]["spec"]["template"]["spec"]
        self.assertEqual([one["topologyKey"] for one in pod["topologySpreadConstraints"]], ["kubernetes.io/hostname"])

    def test_the_plain_manifest_is_generated(self):
        ran = template("--values", ROOT / "deploy/helm/statefulset_values.yaml", name="etcd")
        self.assertEqual(ran.returncode, 0, ran.stderr)
        wanted = HEAD + re.sub(r"(?m)^(# Source: .*)?\n", "", ran.stdout).removeprefix("---\n")
        path = ROOT / "deploy/statefulset.yml"
        if os.environ.get("REWRITE"):
            path.write_text(wanted)
        self.assertEqual(path.read_text(), wanted, "change the chart, and run this test with REWRITE=1")

    def test_as_a_subchart_it_leaves_the_name_of_the_release_to_its_parent(self):
        with tempfile.TemporaryDirectory() as parent:
            shutil.copytree(CHART, f"{parent}/charts/zraft")
            pathlib.Path(parent, "Chart.yaml").write_text("{apiVersion: v2, name: parent, version: 1.0.0}")
            values = "--set=zraft.image.repository=image,zraft.tls.enabled=false"
            text = subprocess.check_output([HELM, "template", "app", parent, values], text=True)
        names = {one["metadata"]["name"] for one in yaml.safe_load_all(text) if one}
        self.assertIn("app-zraft", names)
        self.assertEqual([name for name in names if not name.startswith("app-zraft")], [])

    def test_three_stores_and_the_log_fit_into_the_volume(self):
        for size, mebibytes in (("1G", 953), ("1.5Gi", 1536), ("2000Mi", 2000), ("10Gi", 10240), ("1Ti", 2**20)):
            found = settings(f"volume.size={size}")
            used = 3 * int(found["quota"].removesuffix("M")) + int(found["max_log_size"].removesuffix("M"))
            self.assertAlmostEqual(used / mebibytes, 0.9, delta=0.005, msg=size)

    def test_each_namespace_has_another_cluster(self):
        names = {settings(flags=["--namespace", name])["cluster"] for name in ("a", "b", "x" * 63, "x" * 62 + "y")}
        self.assertEqual(len(names), 4)
        self.assertLessEqual(max(map(len, names)), 64)

    def test_settings_override_those_of_the_chart_and_stay_text(self):
        given = 'settings={"quota": "1G", "max-log-count": 1000000, "ports_required": false, "x": "a\\"\\n: b"}'
        wanted = {"quota": "1G", "max_log_count": "1000000", "ports_required": "false", "x": 'a"\n: b'}
        found = settings(flags=["--set-json", given])
        self.assertEqual({name: found[name] for name in wanted}, wanted)

    def test_the_alerts_come_with_the_operator_of_prometheus(self):
        def groups(*files):
            return [one for file in files for one in yaml.safe_load((ROOT / "deploy" / file).read_text())["groups"]]

        rule, operator = ("PrometheusRule", "zraft"), ["--api-versions=monitoring.coreos.com/v1"]
        self.assertNotIn(rule, rendered())
        self.assertEqual(rendered(flags=operator)[rule]["spec"]["groups"], groups("alerts.yml", "archive_alerts.yml"))
        self.assertEqual(rendered("backup.enabled=false", flags=operator)[rule]["spec"]["groups"], groups("alerts.yml"))

    def test_mistakes_are_refused_with_advice(self):
        for value, words in (("image.repository=", "where you have pushed"), ("members=4", "3, 5"),
                             ("replicaCount=5", "replicaCount"), ("volume.size=10", "volume/size"),
                             ("volume.size=500Mi", "at least 1Gi"), ("tls.peerSecret=a", "or neither"),
                             ("tls.peerSecret=a,tls.serverSecret=a", "different CAs"), ("backup.bucket=a", "s3://")):
            ran = template("--set=image.repository=image,tls.enabled=false", f"--set={value}")
            self.assertNotEqual(ran.returncode, 0, value)
            self.assertIn(words, ran.stderr)
        self.assertIn("host names", template("--set=image.repository=image,tls.enabled=false", name="a.b").stderr)


if __name__ == "__main__":
    unittest.main()
