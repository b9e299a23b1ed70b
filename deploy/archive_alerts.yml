# Prometheus alert rules for a continuous backup (docs/archive.md). Load them with `rule_files`, and scrape the address
# of --metrics-listen. With an --interval above a few seconds, raise the limit of the lag.
groups:
  - name: zraft-archive
    rules:
      # Its target is down, or has vanished within the last day, or there is no archiver at all.
      - alert: ZraftArchiverDown
        expr: >-
          up == 0 and on (job, instance) last_over_time(zraft_archive_lag_seconds[7d])
          or on (job) (group by (job) (last_over_time(zraft_archive_lag_seconds[1d]))
          unless on (job) zraft_archive_lag_seconds)
          or absent(zraft_archive_lag_seconds)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the continuous backup does not run"
          description: "New writes are not archived. Start `zraft backup --continuous`, and read its log."
      # The age of the newest write alone also grows while nobody writes.
      - alert: ZraftArchiveIsBehind
        expr: zraft_archive_lag_seconds > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the newest state in the archive is {{ $value | humanizeDuration }} old"
          description: "Later writes may be missing. The log of {{ $labels.instance }} names the group and the reason."
      - alert: ZraftArchiveHasGap
        expr: >-
          increase(zraft_archive_gaps_total[1h]) > 0
          or (zraft_archive_gaps_total > 0 unless zraft_archive_gaps_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "some recent moments of group {{ $labels.group }} cannot be restored"
          description: "The archiver was too slow or did not run. `zraft backup inspect --quick` shows the gap."
      - alert: ZraftArchiverMissesNode
        expr: zraft_archive_silent_nodes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "a node does not answer the archiver"
          description: "Groups that only this node has are not archived. The log of {{ $labels.instance }} names it."
      - alert: ZraftArchiveFailures
        expr: increase(zraft_archive_failures_total[15m]) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "writes, full backups or the pruning of the archive keep failing"
          description: "See the log of {{ $labels.instance }}."
