# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: zraft
description: A replicated key-value store with the API of etcd, and its continuous backup
version: 0.7.0
appVersion: 0.7.0
