# Prometheus configuration for the axis. Add one target for each machine that runs axis processes.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - axis.yml
scrape_configs:
  - job_name: axis
    static_configs:
      - targets: ["127.0.0.1:8049"]
