# Scrapes the example cluster. List your own machines, and those of the others if they let you.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files:
  - alerts.yml
scrape_configs:
  # The rules and the dashboard expect this name. Give each router its institution's number as
  # router_of: the rules then know it even if it has never answered.
  - job_name: tributary
    static_configs:
      - targets: ["10.20.1.10:8001"]
        labels: {instance: alpha-shard}
      - targets: ["10.20.1.10:8002"]
        labels: {instance: alpha-hf}
      - targets: ["10.20.1.10:8101"]
        labels: {instance: alpha-router, router_of: "1"}
      - targets: ["10.20.1.10:8201"]
        labels: {instance: alpha-relay}
      - targets: ["10.20.2.10:8001"]
        labels: {instance: bravo-shard}
      - targets: ["10.20.2.10:8002"]
        labels: {instance: bravo-hf}
      - targets: ["10.20.2.10:8101"]
        labels: {instance: bravo-router, router_of: "2"}
      - targets: ["10.20.2.10:8201"]
        labels: {instance: bravo-relay}
      - targets: ["10.20.3.10:8001"]
        labels: {instance: charlie-shard}
      - targets: ["10.20.3.10:8002"]
        labels: {instance: charlie-hf}
      - targets: ["10.20.3.10:8101"]
        labels: {instance: charlie-router, router_of: "3"}
      - targets: ["10.20.3.10:8201"]
        labels: {instance: charlie-relay}
  # Your gateways, each at the address `http` of its configuration. Remove this job if you run none.
  - job_name: tributary-gateway
    static_configs:
      - targets: ["10.20.1.10:8109"]
        labels: {instance: alpha-gateway, gateway_of: "1"}
  # Observers and continuous backups. Payments go on without them. Remove this job if you run none.
  - job_name: tributary-history
    static_configs:
      - targets: ["10.20.1.20:8301"]
        labels: {instance: observer}
      - targets: ["10.20.1.20:9470"]
        labels: {instance: backup}
