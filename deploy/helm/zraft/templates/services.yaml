{{/* SPDX-License-Identifier: Apache-2.0 */}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "zraft.name" . }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A member is ready only after it has found the others by these names.
  publishNotReadyAddresses: true
  selector: {app: {{ quote (include "zraft.name" .) }}}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "zraft.name" . }}-client
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  selector: {app: {{ quote (include "zraft.name" .) }}}
  ports:
    - {name: client, port: 2379}
