# Scrapes a cluster with TLS and access control. See docs/guide/monitoring.md.
# Edit the targets. Paths are relative to this file.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yaml

scrape_configs:
  # The alerts expect one job per cluster, with a name that starts with "rkv".
  - job_name: rkv
    scheme: https
    tls_config:
      # With tlsClientAuth, add cert_file and key_file.
      ca_file: ca.crt
    basic_auth:
      username: metrics
      password_file: metrics-password
    static_configs:
      - targets: [db1.example.net:7412, db2.example.net:7412, db3.example.net:7412]
