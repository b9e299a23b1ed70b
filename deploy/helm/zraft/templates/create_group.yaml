{{/* SPDX-License-Identifier: Apache-2.0

The Job that creates the group: see createGroup in values.yaml. It is no hook, because `helm install --wait` runs hooks
only when the members are ready. The ConfigMap NAME-created is in no manifest, so that neither a rollback nor a new
installation nor a repeated `kubectl apply` forgets it. */}}
{{- define "zraft.createPod" -}}
{{- $name := include "zraft.name" . -}}
{{- $bucket := and .Values.backup.enabled .Values.backup.bucket -}}
{{ include "zraft.pod" . }}
serviceAccountName: {{ $name }}-create
restartPolicy: OnFailure
containers:
  - name: zraft
    {{- include "zraft.container" . | nindent 4 }}
      - {name: MARK, value: {{ $name }}-created}
    {{- if $bucket }}
      - {name: ARCHIVE, value: {{ quote $bucket }}}
    {{- with .Values.backup.secret }}
    envFrom:
      - secretRef: {name: {{ quote . }}}
    {{- end }}
    {{- end }}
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
        {{- if .Values.createGroup }}
        is_new() {
          status=$(call --write-out '%{http_code}' "$url")
          case $status in
            404) ;;
            200) echo "kv has existed here: restore it, or begin empty with: kubectl delete configmap $MARK"; return 1 ;;
            *) echo "cannot read the ConfigMap $MARK: HTTP status $status"; return 1 ;;
          esac
          {{- if $bucket }}
          found=$(zraft --output json backup inspect --quick "$ARCHIVE")
          case $?$found in
            *'"group":"kv"'*) echo "$ARCHIVE has a backup of kv: restore it if its cluster is lost, or else choose another path"; return 1 ;;
            0* | *'"error":"not_found"'*) ;;
            *) return 1 ;;
          esac
          {{- end }}
        }
        until zraft members kv; do
          is_new && zraft create kv $PEERS --revisions counted --if-needed || sleep 2
        done
        {{- else }}
        until zraft members kv; do sleep 2; done
        {{- end }}
        until call --fail --request PATCH --header 'Content-Type: application/apply-patch+yaml' \
          --data "{apiVersion: v1, kind: ConfigMap, metadata: {name: $MARK}}" "$url?fieldManager=zraft"; do sleep 2; done
    resources:
      requests: {cpu: 10m, memory: 32Mi}
{{- if .Values.tls.enabled }}
    volumeMounts: {{- include "zraft.tlsMount" "peer" | nindent 6 }}
volumes: {{- include "zraft.tlsVolume" (dict "root" . "kind" "peer") | nindent 2 }}
{{- end }}
{{- end }}

{{- $name := printf "%s-create" (include "zraft.name" .) }}
{{- $pod := include "zraft.createPod" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}d], verbs: [get, create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* The pod of a Job cannot be changed, so another pod needs another name. */}}
  name: {{ $name }}-{{ sha256sum $pod | trunc 6 }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  {{- with .Values.jobTtlSeconds }}
  ttlSecondsAfterFinished: {{ int . }}
  {{- end }}
  template:
    metadata:
      labels: {app: {{ $name }}}
    spec: {{- $pod | nindent 6 }}
