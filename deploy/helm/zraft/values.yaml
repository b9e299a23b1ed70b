# SPDX-License-Identifier: Apache-2.0
#
# docs/kubernetes.md shows how to install, scale, upgrade and recover. NAME below is the name of the release; as a
# subchart, followed by -zraft.

image:
  repository: ""  # required: where you have pushed the image of deploy/Dockerfile
  tag: ""  # empty: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

members: 3  # or 5

# The members never form a group by themselves. A Job creates it when all members answer and are empty, and then makes
# the ConfigMap NAME-created. While that exists, or backup.bucket has a backup, no Job creates a group again. So lost
# volumes cannot become a second, empty group. Choose false to begin with a snapshot instead.
createGroup: true
jobTtlSeconds: 0  # deletes the Job this long after its end; 0: never

# In an upgrade, each pod must be ready for this long before the next one restarts. DNS may give the old address of a
# pod for as long as it caches names, and two restarted members cannot reach each other meanwhile.
minReadySeconds: 30

# An upgrade is refused if the restart of one more pod would stop the group. Its error names the number that allows it.
allowOutageAtRevision: 0

# One volume for each member. The quota of the store follows from its size: a tenth of the volume stays free, the log
# gets a fifth but at most 2 GiB, and the store a third of the rest, because snapshots need the other two.
volume:
  size: 10Gi
  storageClass: ""  # empty: the default class

# Keys and small values stay in memory, and may fill a third of the limit (docs/capacity.md).
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# Further settings of zraftd (docs/settings.md). They override those of the chart, such as `quota`.
settings:
  retention: 1h

tls:
  # Without TLS, each pod that can reach the members can read, change and destroy everything, and the backup cannot log
  # in after `etcdctl auth enable`. After a change of this value or of a CA, delete all pods at once.
  enabled: true
  # The chart makes two CAs and three certificates, which last ten years, and keeps them at upgrades. It cannot keep
  # them if it is only rendered. To bring your own, name two Secrets with ca.crt, tls.crt and tls.key, as cert-manager
  # writes them. Both certificates need serverAuth and clientAuth, and the common name root if you use etcd's users.
  # With the DNS names NAME-0 to NAME-4. Each certificate of its CA may do everything, so give clients another CA.
  peerSecret: ""
  # For *.NAME.NAMESPACE.svc, NAME-client.NAMESPACE.svc and 127.0.0.1. Clients need a certificate of its ca.crt.
  serverSecret: ""
  clusterDomain: cluster.local

# The continuous backup (docs/archive.md).
backup:
  enabled: true
  keepFor: 7d
  every: 24h  # a full backup
  # s3://BUCKET/PATH, with a PATH that no other installation uses. Empty: a volume, which helps against a wrong write,
  # but not against the loss of the site.
  bucket: ""
  secret: ""  # a Secret with the variables for the bucket, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL
  # It holds a copy of the store for each `every` in keepFor and two more, and up to twice the writes of keepFor. All is
  # compressed. If it is full, the archive falls behind, and an alert says so.
  volume:
    size: 30Gi
    storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# A PodMonitor and a PrometheusRule, for the Prometheus operator. The rules cover all releases that one Prometheus
# scrapes.
monitoring:
  enabled: auto  # auto: if the cluster knows these kinds. Or true, or false
  labels: {}  # by which your Prometheus selects them

# These apply to the members.
podAnnotations: {}
affinity: {}  # empty: prefer different zones
# The members spread over the values of these labels of the machines. With DoNotSchedule, no two share a machine while
# another machine has none. Add topology.kubernetes.io/zone only if all machines have that label: the scheduler spreads
# nothing over machines that lack one of these.
spread:
  topologyKeys: [kubernetes.io/hostname]
  whenUnsatisfiable: ScheduleAnyway

# These apply to all pods.
priorityClassName: ""
nodeSelector: {}
tolerations: []
# OpenShift chooses the ids itself: set the three numbers to null there.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
