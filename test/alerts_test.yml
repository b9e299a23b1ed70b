# SPDX-License-Identifier: Apache-2.0
#
# For `promtool test rules`: the alerts of deploy/, with histories that are too long or too rare on real nodes.
rule_files: [../deploy/alerts.yml, ../deploy/archive_alerts.yml]
evaluation_interval: 1m
tests:
  - name: the node stops after one of its two groups was destroyed
    interval: 1m
    input_series:
      - {series: 'up{job="z", instance="a"}', values: 1x5 0x30}
      - {series: 'zraft_members{job="z", instance="a"}', values: 2x2 1x2 stale}
      - {series: 'zraft_has_leader{job="z", instance="a", group="kv"}', values: 1x5 stale}
      - {series: 'zraft_has_leader{job="z", instance="a", group="old"}', values: 1x2 stale}
    promql_expr_test: &only_kv_is_down
      - expr: group by (group) (ALERTS{alertname="ZraftGroupDown", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{group="kv"}', value: 1}]
  - name: the node comes back under another label, and does not answer
    interval: 1m
    input_series:
      - {series: 'up{job="z", instance="a"}', values: 1x5 stale}
      - {series: 'up{job="z", instance="b"}', values: _x8 0x30}
      - {series: 'zraft_members{job="z", instance="a"}', values: 1x5 stale}
      - {series: 'zraft_has_leader{job="z", instance="a", group="kv"}', values: 1x5 stale}
    promql_expr_test: *only_kv_is_down
  - name: the only node of a group stops, and a node of another group is taken out of the targets
    interval: 1m
    input_series:
      - {series: 'up{job="z", instance="a"}', values: 1x5 0x30}
      - {series: 'up{job="z", instance="b"}', values: 1x5 stale}
      - {series: 'up{job="z", instance="c"}', values: 1x35}
      - {series: 'zraft_members{job="z", instance="c"}', values: 1x35}
      - {series: 'zraft_has_leader{job="z", instance="a", group="kv"}', values: 1x5 stale}
      - {series: 'zraft_has_leader{job="z", instance="b", group="old"}', values: 1x5 stale}
    promql_expr_test: *only_kv_is_down
  - name: all disks are nearly full, and the last scrape falls into a handover
    interval: 1m
    input_series:
      - {series: 'zraft_is_leader{job="z", instance="a", group="kv"}', values: 1x4 0}
      - {series: 'zraft_can_write{job="z", instance="a", group="kv"}', values: 0x4 1}
      - {series: 'zraft_is_leader{job="z", instance="b", group="kv"}', values: 0x5}
      - {series: 'zraft_can_write{job="z", instance="b", group="kv"}', values: 0x5}
      - {series: 'zraft_has_leader{job="z", instance="b", group="kv"}', values: 1x5}
      - {series: 'zraft_obstacle{job="z", instance="a", group="kv", cause="disk_nearly_full"}', values: 1x5}
      - {series: 'zraft_obstacle{job="z", instance="b", group="kv", cause="disk_nearly_full"}', values: 1x5}
    promql_expr_test:
      - expr: group by (group) (ALERTS{alertname="ZraftWritesRefused", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{group="kv"}', value: 1}]
  - name: one member is down and no target, and another one is idle
    interval: 1m
    input_series:
      - {series: 'zraft_follower_silence_seconds{job="z", instance="a", group="kv", member="b"}', values: 0+60x5}
      - {series: 'zraft_follower_lag_entries{job="z", instance="a", group="kv", member="b"}', values: 1x5}
      - {series: 'zraft_follower_silence_seconds{job="z", instance="a", group="kv", member="c"}', values: 0+60x5}
      - {series: 'zraft_follower_lag_entries{job="z", instance="a", group="kv", member="c"}', values: 0x5}
    promql_expr_test:
      - expr: group by (member) (ALERTS{alertname="ZraftMemberSilent", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{member="b"}', value: 1}]
  - name: the pod of one cluster's archiver cannot start, while that of another cluster runs
    interval: 1m
    input_series:
      - {series: 'zraft_archive_lag_seconds{job="prod", instance="a"}', values: 1x5 stale}
      - {series: 'zraft_archive_lag_seconds{job="staging", instance="a"}', values: 1x5 stale}
      - {series: 'zraft_archive_lag_seconds{job="staging", instance="b"}', values: _x5 1x30}
    promql_expr_test:
      - expr: group by (job) (ALERTS{alertname="ZraftArchiverDown", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{job="prod"}', value: 1}]
