# SPDX-License-Identifier: Apache-2.0
#
# The values from which `REWRITE=1 .ci/run workflows_and_chart` writes deploy/statefulset.yml.
image: {repository: zraft-etcd, tag: latest}
jobTtlSeconds: 60  # the image of a Job cannot be changed, so the next `kubectl apply` must not find it
settings:
  cluster: etcd  # the file is for any namespace
  data: /var/lib/zraft/data/member/zraft  # where the file of 0.6.0, which used the flags of etcd, has left the data
  quota: "0"  # none, because that file had none, and a user may edit the size of the volume
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: null
tls: {enabled: false}
backup: {enabled: false}
monitoring: {enabled: false}
