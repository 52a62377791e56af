# Scrapes three members without TLS, and their backup. See docs/server/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - quorate-alerts.yml
scrape_configs:
  - job_name: quorate
    static_configs:
      - targets: ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"]
  # The recorder of the continuous backup, which runs with --listen-metrics.
  - job_name: backup-quorate
    static_configs:
      - targets: ["10.0.0.4:2382"]
