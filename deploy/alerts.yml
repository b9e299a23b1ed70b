# Prometheus alert rules for zraft. Load them with `rule_files`, and scrape /metrics of every node (docs/http.md).
groups:
  - name: zraft
    rules:
      - alert: ZraftNodeDown
        expr: up{job="zraft"} == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "zraft node {{ $labels.instance }} does not answer"
          description: "The group continues while a majority runs. Start the node, or replace it with `zraft replace`."
      - alert: ZraftNoLeader
        expr: max by (group) (zraft_has_leader) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has no leader"
          description: "No writes are possible. A majority of the members must run and reach each other."
      - alert: ZraftNodeEmpty
        expr: zraft_members == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "zraft node {{ $labels.instance }} has no member of any group"
          description: "Its disk is not mounted or was lost, or the node is new. `zraft health` says what to do."
      - alert: ZraftNodeNotReady
        expr: zraft_is_ready == 0 and zraft_members > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "zraft node {{ $labels.instance }} is not ready"
          description: "/readyz on its admin port gives the reason."
      - alert: ZraftLeaderChanges
        expr: max by (group) (changes(zraft_term[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} elects a new leader often"
          description: "The log of the nodes says why: look for slow disks, an overloaded CPU, or packet loss."
      - alert: ZraftMemberDamaged
        expr: min by (instance, group) (zraft_is_running) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the member of {{ $labels.group }} on {{ $labels.instance }} does not run"
          description: "`zraft status` names the problem."
      - alert: ZraftMemberLags
        expr: zraft_follower_lag_entries > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} lags behind in group {{ $labels.group }}"
          description: "It is {{ $value }} entries behind. If another member fails, writes wait for this one."
      - alert: ZraftDiskNearlyFull
        expr: zraft_disk_free_bytes / zraft_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.directory }} on {{ $labels.instance }} is 90 % full"
          description: "A node without space refuses writes."
      - alert: ZraftStoreNearlyFull
        expr: max by (group) (zraft_store_data_bytes / (zraft_store_quota_bytes > 0)) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the store of group {{ $labels.group }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota, writes that add data are refused. Delete keys, or raise it with `zraft store --quota`."
      - alert: ZraftSlowDisk
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(zraft_log_sync_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} writes slowly to its disk"
          description: "One in a hundred durable writes takes more than {{ $value }} s. Look for other programs on this disk, or raise election_timeout."
      - alert: ZraftCertificateExpires
        expr: zraft_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "a certificate in {{ $labels.setting }} of {{ $labels.instance }} expires within 30 days"
          description: "New connections fail from then on. Renew it (docs/security.md); the node needs no restart."
      - alert: ZraftErrors
        expr: increase(zraft_log_messages_total{level="error"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} logged errors"
          description: "See its log, or http://NODE/log on the admin port."
