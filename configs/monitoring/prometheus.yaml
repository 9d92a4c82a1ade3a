# Scrapes the default local cluster: prometheus --config.file=configs/monitoring/prometheus.yaml
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yaml

scrape_configs:
  # The alerts expect one job per cluster, with a name that starts with "rkv".
  - job_name: rkv
    static_configs:
      - targets: [127.0.0.1:7412, 127.0.0.1:7422, 127.0.0.1:7432]
