# Prometheus alert rules for zraft. Load them with `rule_files`, and scrape /metrics of every node (docs/http.md):
# at its admin port, or in etcd's place at a URL of --listen-metrics-urls or --listen-client-urls. Give each cluster a
# job of its own. While clients cannot write, one of the critical alerts is pending or fires.
groups:
  - name: zraft
    rules:
      - alert: ZraftNodeDown
        expr: up == 0 and on (job, instance) (up{job="zraft"} or last_over_time(zraft_members[1d]))
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "zraft node {{ $labels.instance }} does not answer"
          description: "The group continues while a majority runs. Start the node, or replace it as `zraft health` says."
      # The members that each node had when it last answered. A node that is no target any more counts only while no
      # node of its job answers, and for at most a day. After a stop of Prometheus, the last day's members count.
      - record: zraft:last_members
        expr: >-
          group by (job, instance, group) (zraft_has_leader)
          or (zraft:last_members unless on (job, instance) zraft_members) and on (job, instance) up
          or (zraft:last_members unless on (job) zraft_members) and on (job) last_over_time(zraft_members[1d])
          or group by (job, instance, group) (last_over_time(zraft_has_leader[1d]))
          and on (job, instance) (last_over_time(zraft_members[1d]) > 0) and on (job, instance) up == 0
          unless on (job, instance) zraft:last_members
      - alert: ZraftGroupDown
        expr: group by (job, group) (zraft:last_members) unless on (job, group) zraft_has_leader
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "no node of group {{ $labels.group }} answers"
          description: "Start the nodes, or mend their network."
      # The leader's report counts. A scrape during a handover finds no leader, so the other members' reports count then.
      - alert: ZraftWritesRefused
        expr: >-
          max by (job, group, cause) (zraft_obstacle and on (job, instance, group) zraft_can_write == 0
          and on (job, instance, group)
          (zraft_is_leader == 1 or zraft_has_leader == 1 unless on (job, group) zraft_is_leader == 1))
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} refuses writes: {{ $labels.cause }}"
          description: "`zraft health` and the dashboard say what to do."
      - alert: ZraftNoLeader
        expr: max by (job, group) (zraft_has_leader) == 0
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
          description: "`zraft health` and the dashboard give the reason."
      - alert: ZraftLeaderChanges
        expr: max by (job, group) (changes(zraft_term[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} elects a new leader often"
          description: "The log of the nodes says why: look for slow disks, an overloaded CPU, or packet loss."
      - alert: ZraftMemberDamaged
        expr: min by (job, instance, group) (zraft_is_running) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the member of {{ $labels.group }} on {{ $labels.instance }} does not run"
          description: "`zraft status` names the problem."
      # Also finds a member that is no target of Prometheus, such as a pod that cannot start. An idle one is silent too.
      - alert: ZraftMemberSilent
        expr: zraft_follower_silence_seconds > 60 and zraft_follower_lag_entries > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "member {{ $labels.member }} of group {{ $labels.group }} does not answer its leader"
          description: "The group survives one failure less. Start its node, or replace it as `zraft health` says."
      - alert: ZraftMemberLags
        expr: zraft_follower_lag_entries > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} lags behind in group {{ $labels.group }}"
          description: "It is {{ $value }} entries behind. If another member fails, writes wait for this one."
      - alert: ZraftDiskNearlyFull
        expr: >-
          min by (job, instance) (zraft_disk_free_bytes / zraft_disk_size_bytes) < 0.1
          or max by (job, instance) (zraft_used_ratio{resource="disk"}) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a disk of {{ $labels.instance }} is 90 % full"
          description: "A node without space refuses writes."
      - alert: ZraftStoreNearlyFull
        expr: max by (job, group) (zraft_store_data_bytes / (zraft_store_quota_bytes > 0)) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the store of group {{ $labels.group }} uses {{ $value | humanizePercentage }} of its room"
          description: "Then writes that add data are refused. The dashboard shows whether quota, disk or memory runs out."
      - alert: ZraftSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(zraft_log_sync_seconds_bucket[5m]))) > 0.1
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
      - alert: ZraftSparePaused
        expr: zraft_spare_is_paused == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "the spare {{ $labels.instance }} has been paused for a day"
          description: "It replaces no voter until you run `zraft spares resume`."
      - alert: ZraftErrors
        expr: increase(zraft_log_messages_total{level="error"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} logged errors"
          description: "See its log."
