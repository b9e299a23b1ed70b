{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- $name := include "zraft.name" . }}
{{- $tls := .Values.tls.enabled }}
{{- $scheme := ternary "https" "http" $tls }}
{{- $volume := include "zraft.mebibytes" .Values.volume.size | int64 }}
{{- /* The archiver refuses an archive of another cluster by this name, which may have only 64 characters. */}}
{{- $cluster := printf "%s.%s" $name .Release.Namespace }}
{{- if gt (len $cluster) 64 }}{{ $cluster = printf "%s.%s" $name (sha256sum $cluster | trunc 16) }}{{ end }}
{{- $log := min 2048 (div $volume 5) }}
{{- $settings := dict
  "name" "$(POD)"
  "cluster" $cluster
  "data" "/var/lib/zraft/data"
  "listen" "[::]:2380"
  "admin_listen" "none"
  "etcd_listen" (printf "%s://[::]:2379" $scheme)
  "etcd_metrics_listen" "http://[::]:2381"
  "ports_required" true
  "advertise_client_urls" (printf "%s://$(POD).%s.$(NAMESPACE).svc:2379" $scheme $name)
  "initial_cluster" (include "zraft.eachMember" (dict "root" . "format" (printf "POD=%s://HOST" $scheme)))
  "initial_cluster_state" "existing"
  "max_log_size" (printf "%dM" $log)
  "quota" (printf "%dM" (div (sub $volume (add (div $volume 10) $log)) 3)) }}
{{- $security := ternary (dict
  "tls_ca" "/etc/zraft/peer/ca.crt"
  "tls_cert" "/etc/zraft/peer/tls.crt"
  "tls_key" "/etc/zraft/peer/tls.key"
  "etcd_tls_ca" "/etc/zraft/server/ca.crt"
  "etcd_tls_cert" "/etc/zraft/server/tls.crt"
  "etcd_tls_key" "/etc/zraft/server/tls.key") (dict "insecure" true) $tls }}
{{- range $key, $value := $security }}{{ $_ := set $settings $key $value }}{{ end }}
{{- range $key, $value := .Values.settings }}{{ $_ := set $settings (replace "-" "_" $key) $value }}{{ end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ quote $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.members }}
  # The first member is not ready before a second one runs.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {app: {{ quote $name }}}
  template:
    metadata:
      labels:
        app: {{ quote $name }}
        {{- include "zraft.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "zraft.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app: {{ quote $name }}}
      {{- end }}
      topologySpreadConstraints:
        {{- range .Values.spread.topologyKeys }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: {{ $.Values.spread.whenUnsatisfiable }}
          labelSelector:
            matchLabels: {app: {{ quote $name }}}
        {{- end }}
      containers:
        - name: zraft
          {{- include "zraft.container" . | nindent 10 }}
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: DATA, value: {{ quote $settings.data }}}
            - {name: TMPDIR, value: /var/tmp}
            {{- if $tls }}
            - {name: ETCDCTL_ENDPOINTS, value: "https://127.0.0.1:2379"}
            - {name: ETCDCTL_CACERT, value: /etc/zraft/server/ca.crt}
            - {name: ETCDCTL_CERT, value: /etc/zraft/server/tls.crt}
            - {name: ETCDCTL_KEY, value: /etc/zraft/server/tls.key}
            {{- end }}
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
            {{- /* Helm reads each number as a float, which would print as 1e+06. */}}
            {{- range $key, $value := $settings }}
            - {{ printf "--%s=%s" $key (ternary (toString $value) (toJson $value) (kindIs "string" $value)) | quote }}
            {{- end }}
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
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/zraft}
            - {name: temporary, mountPath: /var/tmp}
            {{- if $tls }}
            {{- include "zraft.tlsMount" "peer" | nindent 12 }}
            {{- include "zraft.tlsMount" "server" | nindent 12 }}
            {{- end }}
      volumes:
        - {name: temporary, emptyDir: {}}
        {{- if $tls }}
        {{- include "zraft.tlsVolume" (dict "root" . "kind" "peer") | nindent 8 }}
        {{- include "zraft.tlsVolume" (dict "root" . "kind" "server") | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "zraft.claim" .Values.volume | nindent 8 }}
