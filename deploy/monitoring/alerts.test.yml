# For `promtool test rules`. Each alert fires for the ill series, and for no other.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_commits{instance="a",chain="1"}', values: "1x5"}
      - {series: 'tributary_chain_commits{instance="b",chain="1"}', values: "0x5"}
      - {series: 'tributary_chain_commits{instance="a",chain="2"}', values: "1 0x4"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryChainStuck",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{chain="2",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'up{instance="well",job="tributary"}', values: "1 1 0 0 1"}
      - {series: 'up{instance="ill",job="tributary"}', values: "1 0x3"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryProcessDown",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{instance="ill",job="tributary",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_ready{instance="well"}', values: "1 1 0 0 1"}
      - {series: 'tributary_ready{instance="ill"}', values: "1 0x3"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryProcessNotReady",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{instance="well",job="tributary"}', values: "1 1 2x3"}
      - {series: 'process_start_time_seconds{instance="ill",job="tributary"}', values: "1+1x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryProcessRestarts",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{instance="ill",job="tributary",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_peer_connected{peer="well"}', values: "1x5"}
      - {series: 'tributary_peer_connected{peer="ill"}', values: "0x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryPeerUnreachable",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{peer="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_leader_changes_total{chain="1"}', values: "0+1x10"}
      - {series: 'tributary_leader_changes_total{chain="2"}', values: "0+9x10"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryLeaderUnstable",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{chain="2",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_channel_age_seconds{instance="a",chain="1",peer="4"}', values: "0.2x5"}
      - {series: 'tributary_channel_age_seconds{instance="b",chain="1",peer="4"}', values: "0+60x5"}
      - {series: 'tributary_channel_age_seconds{instance="a",chain="2",peer="4"}', values: "0+60x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributarySettlementLate",alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{chain="2",peer="4",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_relay_age_alarms_total{instance="well"}', values: "7x5"}
      - {series: 'tributary_relay_age_alarms_total{instance="ill"}', values: "0+120x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryRelayAlarm",alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_commit_latency_seconds_bucket{chain="1",le="1"}', values: "0+100x15"}
      - {series: 'tributary_commit_latency_seconds_bucket{chain="1",le="2"}', values: "0+100x15"}
      - {series: 'tributary_commit_latency_seconds_bucket{chain="1",le="+Inf"}', values: "0+100x15"}
      - {series: 'tributary_commit_latency_seconds_bucket{chain="2",le="1"}', values: "0+90x15"}
      - {series: 'tributary_commit_latency_seconds_bucket{chain="2",le="2"}', values: "0+100x15"}
      - {series: 'tributary_commit_latency_seconds_bucket{chain="2",le="+Inf"}', values: "0+100x15"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryCommitsSlow",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{chain="2",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_router_refusals_total{instance="well",reason="overloaded"}', values: "0 9x9"}
      - {series: 'tributary_router_refusals_total{instance="ill",reason="overloaded"}', values: "0+9x9"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryOverloaded",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{instance="ill",reason="overloaded",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_disk_free_bytes{instance="well"}', values: "3e9x3"}
      - {series: 'tributary_disk_free_bytes{instance="ill"}', values: "1e9x3"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryDiskAlmostFull",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_disk_free_bytes{instance="well"}', values: "5e11-1e6x70"}
      - {series: 'tributary_disk_free_bytes{instance="ill"}', values: "5e11-1e8x70"}
      - {series: 'tributary_disk_size_bytes{instance="well"}', values: "1e12x70"}
      - {series: 'tributary_disk_size_bytes{instance="ill"}', values: "1e12x70"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryDiskFilling",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_clock_offset_seconds{instance="well"}', values: "0.1x6"}
      - {series: 'tributary_clock_offset_seconds{instance="ill"}', values: "-3x6"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryClockOff",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_certificate_end_timestamp_seconds{instance="well"}', values: "3000000"}
      - {series: 'tributary_certificate_end_timestamp_seconds{instance="ill"}', values: "2000000"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryCertificateEndsSoon",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_certificate_end_timestamp_seconds{instance="well"}', values: "2000000"}
      - {series: 'tributary_certificate_end_timestamp_seconds{instance="ill"}', values: "100000"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryCertificateEnds",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_archive_missing_blocks{instance="well"}', values: "9x30 0x30"}
      - {series: 'tributary_archive_missing_blocks{instance="ill"}', values: "9x61"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryBlocksMissing",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_denied_total{instance="well"}', values: "4x3"}
      - {series: 'tributary_router_denied_total{instance="ill"}', values: "0 0 1 1"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryDenied",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'up{job="other"}', values: "1x6"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryUnwatched",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{job="tributary",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_drained{instance="well"}', values: "1x30 0x30"}
      - {series: 'tributary_drained{instance="ill"}', values: "1x61"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryStillDrained",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
