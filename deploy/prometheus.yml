# A minimal Prometheus configuration for three nodes: the addresses are those of their admin ports. In etcd's place,
# take those of --listen-metrics-urls or --listen-client-urls.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: zraft
    static_configs:
      - targets: ["127.0.0.1:8101", "127.0.0.1:8102", "127.0.0.1:8103"]
