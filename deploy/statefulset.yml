# SPDX-License-Identifier: Apache-2.0
#
# Three members in Kubernetes, without TLS and without a backup: every pod that can reach them can read, write and
# destroy everything. Clients use etcd-client:2379. Push the image (deploy/Dockerfile) to your registry, and name it
# below, twice. docs/kubernetes.md has the Helm chart from which test/chart_test.py generates this file.
#   kubectl apply -f deploy/statefulset.yml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: "etcd"}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-create
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-create
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [etcd-created], verbs: [get, create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-create
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: etcd-create}
subjects:
  - {kind: ServiceAccount, name: etcd-create}
---
apiVersion: v1
kind: Service
metadata:
  name: etcd
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
spec:
  clusterIP: None
  # A member is ready only after it has found the others by these names.
  publishNotReadyAddresses: true
  selector: {app: "etcd"}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
spec:
  selector: {app: "etcd"}
  ports:
    - {name: client, port: 2379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
spec:
  serviceName: etcd
  replicas: 3
  # The first member is not ready before a second one runs.
  podManagementPolicy: Parallel
  minReadySeconds: 30
  selector:
    matchLabels: {app: "etcd"}
  template:
    metadata:
      labels:
        app: "etcd"
        app.kubernetes.io/name: zraft
        app.kubernetes.io/instance: "etcd"
    spec:
      enableServiceLinks: false
      securityContext:
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app: "etcd"}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: "etcd"}
      containers:
        - name: zraft
          image: "zraft-etcd:latest"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: ZRAFT_HOSTS
              value: etcd-0.etcd.$(NAMESPACE).svc:2380,etcd-1.etcd.$(NAMESPACE).svc:2380,etcd-2.etcd.$(NAMESPACE).svc:2380
            - name: PEERS
              value: etcd-0@etcd-0.etcd.$(NAMESPACE).svc:2380 etcd-1@etcd-1.etcd.$(NAMESPACE).svc:2380 etcd-2@etcd-2.etcd.$(NAMESPACE).svc:2380
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: DATA, value: "/var/lib/zraft/data/member/zraft"}
            - {name: TMPDIR, value: /var/tmp}
          # A recent file `recover` asks for one recovery from a lost majority, which needs a stopped node. All other pods
          # must answer, because a silent one may have newer writes.
          command:
            - sh
            - -c
            - |
              recover() {
                for peer in $PEERS; do
                  [ "${peer%@*}" = "$POD" ] || zraft --hosts "${peer#*@}" --timeout 30 groups >/dev/null ||
                    { echo "no recovery, because $peer does not answer"; return; }
                done
                zraft recover kv --data "$DATA" --apply
              }
              file=/var/lib/zraft/recover
              if mv $file $file.used 2>/dev/null && [ -n "$(find $file.used -mmin -10)" ]; then recover; fi
              exec zraftd "$@"
            - zraftd
          args:
            - "--admin_listen=none"
            - "--advertise_client_urls=http://$(POD).etcd.$(NAMESPACE).svc:2379"
            - "--cluster=etcd"
            - "--data=/var/lib/zraft/data/member/zraft"
            - "--etcd_listen=http://[::]:2379"
            - "--etcd_metrics_listen=http://[::]:2381"
            - "--initial_cluster=etcd-0=http://etcd-0.etcd.$(NAMESPACE).svc:2380,etcd-1=http://etcd-1.etcd.$(NAMESPACE).svc:2380,etcd-2=http://etcd-2.etcd.$(NAMESPACE).svc:2380"
            - "--initial_cluster_state=existing"
            - "--insecure=true"
            - "--listen=[::]:2380"
            - "--max_log_size=2048M"
            - "--name=$(POD)"
            - "--ports_required=true"
            - "--quota=0"
            - "--retention=1h"
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # Ten minutes to read the data.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 15
            failureThreshold: 8
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 15
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/zraft}
            - {name: temporary, mountPath: /var/tmp}
      volumes:
        - {name: temporary, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: etcd-create-cabdc5
  labels:
    app.kubernetes.io/name: zraft
    app.kubernetes.io/instance: "etcd"
spec:
  ttlSecondsAfterFinished: 60
  template:
    metadata:
      labels: {app: etcd-create}
    spec:
      enableServiceLinks: false
      securityContext:
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: etcd-create
      restartPolicy: OnFailure
      containers:
        - name: zraft
          image: "zraft-etcd:latest"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: ZRAFT_HOSTS
              value: etcd-0.etcd.$(NAMESPACE).svc:2380,etcd-1.etcd.$(NAMESPACE).svc:2380,etcd-2.etcd.$(NAMESPACE).svc:2380
            - name: PEERS
              value: etcd-0@etcd-0.etcd.$(NAMESPACE).svc:2380 etcd-1@etcd-1.etcd.$(NAMESPACE).svc:2380 etcd-2@etcd-2.etcd.$(NAMESPACE).svc:2380
            - {name: MARK, value: etcd-created}
          command:
            - sh
            - -c
            - |
              trap 'exit 1' TERM
              account=/var/run/secrets/kubernetes.io/serviceaccount
              url=https://kubernetes.default.svc:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/$NAMESPACE/configmaps/$MARK
              call() {
                curl --silent --show-error --max-time 20 --noproxy '*' --output /dev/null --cacert $account/ca.crt \
                  --oauth2-bearer "$(cat $account/token)" "$@"
              }
              is_new() {
                status=$(call --write-out '%{http_code}' "$url")
                case $status in
                  404) ;;
                  200) echo "kv has existed here: restore it, or begin empty with: kubectl delete configmap $MARK"; return 1 ;;
                  *) echo "cannot read the ConfigMap $MARK: HTTP status $status"; return 1 ;;
                esac
              }
              until zraft members kv; do
                is_new && zraft create kv $PEERS --revisions counted --if-needed || sleep 2
              done
              until call --fail --request PATCH --header 'Content-Type: application/apply-patch+yaml' \
                --data "{apiVersion: v1, kind: ConfigMap, metadata: {name: $MARK}}" "$url?fieldManager=zraft"; do sleep 2; done
          resources:
            requests: {cpu: 10m, memory: 32Mi}
