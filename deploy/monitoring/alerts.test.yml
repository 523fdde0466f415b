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
      - {series: 'tributary_findings{instance="well",level="error"}', values: "1 1 0 1x5"}
      - {series: 'tributary_findings{instance="ill",level="error"}', values: "1x8"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryFinding",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_broken_links{instance="well"}', values: "0 0 2 2 0"}
      - {series: 'tributary_broken_links{instance="ill"}', values: "2x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryLinkBroken",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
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
      - {series: 'tributary_disk_free_bytes{instance="forecasts"}', values: "5e11-1e8x70"}
      - {series: 'tributary_full_in_seconds{instance="forecasts",resource="disk"}', values: "2e6x70"}
      - {series: 'tributary_disk_size_bytes{instance="well"}', values: "1e12x70"}
      - {series: 'tributary_disk_size_bytes{instance="ill"}', values: "1e12x70"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryDiskFilling",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_full_in_seconds{instance="well",resource="disk",directory="data"}', values: "2e6x40"}
      - {series: 'tributary_full_in_seconds{instance="well",resource="memory"}', values: "2e6x9 3600x19 2e6x10"}
      - {series: 'tributary_full_in_seconds{instance="ill",resource="disk",directory="data"}', values: "777600x40"}
      - {series: 'tributary_full_in_seconds{instance="ill",resource="disk",directory="log"}', values: "777600x40"}
      - {series: 'tributary_full_in_seconds{instance="well",resource="keys",chain="1",institution="2"}', values: "7200x40"}
      - {series: 'tributary_full_in_seconds{instance="ill",resource="keys",chain="1",institution="2"}', values: "7300x40"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="TributaryFullSoon",alertstate="firing"})
        eval_time: 29m
        exp_samples: []
    alert_rule_test:
      - alertname: TributaryFullSoon
        eval_time: 40m
        exp_alerts:
          - exp_labels: {instance: ill, resource: disk, severity: warning}
            exp_annotations:
              summary: "At this rate the disk of ill is full in 9d 0h 0m 0s."
              description: "`tributary status` says what to do, and so does docs/operate/monitoring.md under Forecasts."
          - exp_labels: {resource: keys, chain: "1", institution: "2", severity: warning}
            exp_annotations:
              summary: "At this rate the room of chain 1 for `keys` of institution 2 is full in 2h 0m 0s."
              description: "`tributary status` says what to do, and so does docs/operate/monitoring.md under Forecasts."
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
  # Every process dies, and stays dead for longer than any rule looks back.
  - interval: 1m
    input_series:
      - {series: 'up{instance="a",job="tributary"}', values: "1 1 0x130"}
      - {series: 'up{instance="r",job="tributary"}', values: "1 1 0x130"}
      - {series: 'tributary_chain_commits{instance="a",chain="1"}', values: "1 1 stale"}
      - {series: 'tributary_chain_reachable{instance="r",chain="1"}', values: "1 1 stale"}
      - {series: 'tributary_signing_key_registered{instance="r",institution="1"}', values: "1 1 stale"}
      - {series: 'tributary_ready{instance="r"}', values: "1 1 stale"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{chain="1",severity="page"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{institution="1",severity="page"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 130m
        exp_samples: [{labels: '{chain="1",severity="page"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 130m
        exp_samples: [{labels: '{institution="1",severity="page"}', value: 1}]
  # Prometheus starts after every process has died.
  - interval: 1m
    input_series:
      - {series: 'up{instance="a",job="tributary"}', values: "0x5"}
      - {series: 'up{instance="r",job="tributary"}', values: "0x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{severity="page"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{severity="page"}', value: 1}]
  # It starts after the nodes of chain 2 have died. Chain 3 runs on machines that it does not scrape.
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_commits{instance="a",chain="1"}', values: "1x5"}
      - {series: 'tributary_chain_reachable{instance="r",chain="1"}', values: "1x5"}
      - {series: 'tributary_chain_reachable{instance="r",chain="2"}', values: "0x5"}
      - {series: 'tributary_chain_reachable{instance="r",chain="3"}', values: "1x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{chain="2",severity="page"}', value: 1}]
  # The nodes of chain 2 die, and one node of chain 1. No router tells of the chains.
  - interval: 1m
    input_series:
      - {series: 'up{instance="a",job="tributary"}', values: "1x130"}
      - {series: 'up{instance="b",job="tributary"}', values: "1 0x130"}
      - {series: 'tributary_chain_commits{instance="a",chain="1"}', values: "1x130"}
      - {series: 'tributary_chain_commits{instance="b",chain="1"}', values: "1 stale"}
      - {series: 'tributary_chain_commits{instance="b",chain="2"}', values: "1 stale"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 130m
        exp_samples: [{labels: '{chain="2",severity="page"}', value: 1}]
  # The nodes of a chain whose joining was aborted are switched off.
  - interval: 1m
    input_series:
      - {series: 'up{instance="b",job="tributary"}', values: "1 0x5"}
      - {series: 'tributary_chain_commits{instance="b",chain="5"}', values: "1 stale"}
      - {series: 'tributary_chain_reachable{instance="r",chain="1"}', values: "1x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryNoNodeReports",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  # Institution 1 has a second router. Those of 2 and of delta never answered, and that of 3 is not ready.
  - interval: 1m
    input_series:
      - {series: 'up{instance="a",job="tributary",router_of="1"}', values: "0x5"}
      - {series: 'up{instance="b",job="tributary"}', values: "1x5"}
      - {series: 'tributary_signing_key_registered{instance="b",institution="1"}', values: "1x5"}
      - {series: 'tributary_ready{instance="b"}', values: "1x5"}
      - {series: 'up{instance="c",job="tributary",router_of="2"}', values: "0x5"}
      - {series: 'up{instance="delta-router",job="tributary"}', values: "0x5"}
      - {series: 'up{instance="e",job="tributary"}', values: "1x5"}
      - {series: 'tributary_signing_key_registered{instance="e",institution="3"}', values: "0x5"}
      - {series: 'tributary_ready{instance="e"}', values: "0x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{institution="2",severity="page"}', value: 1}, {labels: '{institution="3",severity="page"}', value: 1}, {labels: '{institution="delta",severity="page"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributarySigningKeyRevoked",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="e",institution="3",severity="warning"}', value: 1}]
  # An older router dies. An auditor's router, which is ready, takes no payments.
  - interval: 1m
    input_series:
      - {series: 'up{instance="old",job="tributary"}', values: "1x3 0x130"}
      - {series: 'tributary_build_info{instance="old",role="router"}', values: "1x3 stale"}
      - {series: 'tributary_ready{instance="old"}', values: "1x3 stale"}
      - {series: 'tributary_build_info{instance="audit",role="router"}', values: "1x130"}
      - {series: 'tributary_chain_reachable{instance="audit",chain="1"}', values: "1x130"}
      - {series: 'tributary_ready{instance="audit"}', values: "1x130"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryInstitutionCannotPay",alertstate="firing"})
        eval_time: 130m
        exp_samples: [{labels: '{severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_build_info{instance="well",role="gateway"}', values: "1x3"}
      - {series: 'tributary_build_info{instance="ill",role="gateway"}', values: "1x3"}
      - {series: 'tributary_build_info{instance="r",role="router"}', values: "1x3"}
      - {series: 'tributary_chain_reachable{instance="well",chain="1"}', values: "0x3"}
      - {series: 'tributary_chain_reachable{instance="well",chain="2"}', values: "1x3"}
      - {series: 'tributary_chain_reachable{instance="ill",chain="1"}', values: "0x3"}
      - {series: 'tributary_chain_reachable{instance="ill",chain="2"}', values: "0x3"}
      - {series: 'tributary_chain_reachable{instance="r",chain="1"}', values: "0x3"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryGatewayCutOff",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'up{instance="a",job="tributary-gateway",gateway_of="1"}', values: "0x3"}
      - {series: 'up{instance="b",job="tributary-gateway",gateway_of="1"}', values: "1x3"}
      - {series: 'up{instance="c",job="tributary-gateway",gateway_of="2"}', values: "0x3"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryGatewaysDown",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{gateway_of="2",severity="page"}', value: 1}]
  # A limit of 0 is reached, and a full queue of a process does not page.
  - interval: 1m
    input_series:
      - {series: 'tributary_limit_used{instance="a",scope="chain",limit="keys",chain="1",institution="1"}', values: "79x3"}
      - {series: 'tributary_limit_max{instance="a",scope="chain",limit="keys",chain="1",institution="1"}', values: "100x3"}
      - {series: 'tributary_limit_used{instance="a",scope="chain",limit="keys",chain="1",institution="2"}', values: "80x3"}
      - {series: 'tributary_limit_max{instance="a",scope="chain",limit="keys",chain="1",institution="2"}', values: "100x3"}
      - {series: 'tributary_limit_used{instance="a",scope="chain",limit="keys",chain="1",institution="3"}', values: "100x3"}
      - {series: 'tributary_limit_max{instance="a",scope="chain",limit="keys",chain="1",institution="3"}', values: "100x3"}
      - {series: 'tributary_limit_used{instance="a",scope="chain",limit="holds",chain="1",institution="1"}', values: "0x3"}
      - {series: 'tributary_limit_max{instance="a",scope="chain",limit="holds",chain="1",institution="1"}', values: "0x3"}
      - {series: 'tributary_limit_used{instance="r",scope="process",limit="router_queue"}', values: "9x3"}
      - {series: 'tributary_limit_max{instance="r",scope="process",limit="router_queue"}', values: "9x3"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryLimitNear",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{chain="1",institution="2",limit="keys",severity="warning"}', value: 1}, {labels: '{chain="1",institution="3",limit="keys",severity="warning"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryLimitReached",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{chain="1",institution="3",limit="keys",severity="page"}', value: 1}, {labels: '{chain="1",institution="1",limit="holds",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_limit_used{instance="well",scope="process",limit="router_queue"}', values: "0 0 10 0 10 0"}
      - {series: 'tributary_limit_max{instance="well",scope="process",limit="router_queue"}', values: "10x5"}
      - {series: 'tributary_limit_used{instance="ill",scope="process",limit="router_queue"}', values: "9x5"}
      - {series: 'tributary_limit_max{instance="ill",scope="process",limit="router_queue"}', values: "10x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryProcessLimitNear",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{instance="ill",limit="router_queue",scope="process",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_outcomes_total{chain="1",code="too_many_keys"}', values: "4x3"}
      - {series: 'tributary_outcomes_total{chain="1",code="insufficient_funds"}', values: "0+1x3"}
      - {series: 'tributary_outcomes_total{chain="2",code="too_many_keys"}', values: "0 0 1 1"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryRefusedAtLimit",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{chain="2",code="too_many_keys",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_outcomes_total{chain="1",code="expired"}', values: "0 9x9"}
      - {series: 'tributary_outcomes_total{chain="2",code="from_future"}', values: "0+9x9"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryIdsOutsideWindow",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{chain="2",code="from_future",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_frozen_channels{chain="1"}', values: "0"}
      - {series: 'tributary_chain_frozen_channels{chain="2"}', values: "1"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryChannelFrozen",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{chain="2",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_validators{chain="1"}', values: "3x6"}
      - {series: 'tributary_chain_validators_most{chain="1"}', values: "4x6"}
      - {series: 'tributary_chain_validators{chain="2"}', values: "1x6"}
      - {series: 'tributary_chain_validators_most{chain="2"}', values: "3x6"}
      - {series: 'tributary_chain_validators{chain="3"}', values: "1x6"}
      - {series: 'tributary_chain_validators_most{chain="3"}', values: "2x6"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryTooFewValidators",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{chain="2",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_lacks_terms{chain="1"}', values: "1x30 0x30"}
      - {series: 'tributary_chain_lacks_terms{chain="2"}', values: "1x61"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryOldRules",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{labels: '{chain="2",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_open_recoveries{chain="1"}', values: "0x3"}
      - {series: 'tributary_chain_open_recoveries{chain="2"}', values: "0 1x2"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryKeyRecovery",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{chain="2",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_key_device_up{device="well"}', values: "1x9"}
      - {series: 'tributary_key_device_wait_seconds{device="well"}', values: "0.01x9"}
      - {series: 'tributary_key_device_up{device="away"}', values: "0x9"}
      - {series: 'tributary_key_device_failures_total{device="away"}', values: "0+60x9"}
      - {series: 'tributary_key_device_up{device="slow"}', values: "1x9"}
      - {series: 'tributary_key_device_wait_seconds{device="slow"}', values: "0.3x9"}
      - {series: 'tributary_key_device_up{device="loose"}', values: "1x9"}
      - {series: 'tributary_key_device_failures_total{device="loose"}', values: "0+1x9"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryKeyDeviceDown",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{device="away",severity="page"}', value: 1}]
      - expr: sum by (device) (ALERTS{alertname="TributaryKeyDeviceSlow",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{device="slow"}', value: 1}, {labels: '{device="loose"}', value: 1}]
  # A certificate that has ended goes on paging.
  - interval: 1m
    input_series:
      - {series: 'tributary_certificate_end_timestamp_seconds{instance="ill"}', values: "30"}
    alert_rule_test:
      - alertname: TributaryCertificateEnds
        eval_time: 1m
        exp_alerts:
          - exp_labels: {instance: ill, severity: page}
            exp_annotations:
              summary: A certificate of ill has ended.
              description: Renew it now. After its end, its peers refuse new connections.
  - interval: 1m
    input_series:
      - {series: 'tributary_chain_rules_version{chain="1"}', values: "7x10 8x50"}
      - {series: 'tributary_chain_rules_version{chain="2"}', values: "8x61"}
      - {series: 'tributary_chain_rules_version{chain="5"}', values: "7x61"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryOldRules",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{labels: '{chain="5",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_clearing_headroom_low{currency="CHF"}', values: "0 1 1"}
      - {series: 'tributary_clearing_headroom_low{currency="EUR"}', values: "1 0 1"}
      - {series: 'tributary_clearing_awaits_wires{currency="CHF"}', values: "1 1 0"}
      - {series: 'tributary_clearing_awaits_wires{currency="EUR"}', values: "1 1 1"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryHeadroomLow",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{currency="CHF",severity="page"}', value: 1}]
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryWiresAwaited",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{currency="EUR",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_database_up{instance="ill"}', values: "0x2"}
      - {series: 'tributary_gateway_database_up{instance="well"}', values: "1x1 0"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryDatabaseDown",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_api_keys_age_seconds{instance="ill"}', values: "90x2"}
      - {series: 'tributary_gateway_api_keys_age_seconds{instance="well"}', values: "1x1 90"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryApiKeysStale",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_index_lag_seconds{instance="ill"}', values: "90x11"}
      - {series: 'tributary_gateway_index_lag_seconds{instance="well"}', values: "1x10 90"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryIndexLags",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_iso20022_open_orders{instance="ill"}', values: "200x16"}
      - {series: 'tributary_gateway_iso20022_open_orders{instance="well"}', values: "1x10 200x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryIso20022OrdersWait",alertstate="firing"})
        eval_time: 16m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_iso20022_inbox_messages{instance="ill"}', values: "2000x16"}
      - {series: 'tributary_gateway_iso20022_inbox_messages{instance="well"}', values: "1x10 2000x5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryIso20022InboxFills",alertstate="firing"})
        eval_time: 16m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_waiting_references_bytes{instance="ill"}', values: "300000000x2"}
      - {series: 'tributary_gateway_waiting_references_bytes{instance="well"}', values: "1x1 300000000"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryReferencesWait",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_lost_references_total{instance="ill"}', values: "0 5 5"}
      - {series: 'tributary_gateway_lost_references_total{instance="well"}', values: "5 5 5"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryReferencesLost",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_double_signers{instance="a",chain="1"}', values: "1 1 0"}
      - {series: 'tributary_double_signers{instance="a",chain="2"}', values: "0 0 1"}
      - {series: 'tributary_double_signers{instance="b",chain="2"}', values: "0x2"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryDoubleSignature",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{chain="2",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_bft_failed_rounds_total{chain="1"}', values: "0+1x10"}
      - {series: 'tributary_bft_failed_rounds_total{chain="2"}', values: "0+5x10"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryRoundsFail",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{chain="2",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_bft_refused_proposals_total{instance="a",chain="1",reason="time"}', values: "0+9x3"}
      - {series: 'tributary_bft_refused_proposals_total{instance="b",chain="1",reason="time"}', values: "4x3"}
      - {series: 'tributary_bft_refused_proposals_total{instance="a",chain="2",reason="time"}', values: "0 0 1 1"}
      - {series: 'tributary_bft_refused_proposals_total{instance="b",chain="2",reason="time"}', values: "0 0 1 1"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryProposalsRefused",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{chain="2",reason="time",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_router_refused_receipts_total{chain="1",validator="0"}', values: "3x15"}
      - {series: 'tributary_router_refused_receipts_total{chain="1",validator="1"}', values: "_x13 1x2"}
      - {series: 'tributary_router_refused_receipts_total{chain="1",validator="2"}', values: "1+1x15"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryFalseReceipts",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{chain="1",validator="1",severity="warning"}', value: 1}, {labels: '{chain="1",validator="2",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_observer_alarm{instance="ill"}', values: "1 1"}
      - {series: 'tributary_observer_alarm{instance="well"}', values: "0 0"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryObserverAlarm",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_member_alarms{instance="ill"}', values: "2 2"}
      - {series: 'tributary_member_alarms{instance="well"}', values: "0 0"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryMemberAlarm",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_observer_behind_seconds{instance="ill"}', values: "90x11"}
      - {series: 'tributary_observer_behind_seconds{instance="well"}', values: "90x4 1x6"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryObserverBehind",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_warehouse_complete_timestamp_seconds{instance="ill"}', values: "0x17"}
      - {series: 'tributary_warehouse_complete_timestamp_seconds{instance="well"}', values: "0+60x17"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryWarehouseBehind",alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_backup_lag_seconds{instance="ill"}', values: "90x6"}
      - {series: 'tributary_backup_lag_seconds{instance="well"}', values: "2x6"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryBackupBehind",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{instance="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_packs_problem{instance="ill"}', values: "1x11"}
      - {series: 'tributary_packs_problem{instance="well"}', values: "1x4 0x6"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryOldBlocksProblem",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_alerts_failures_total{instance="ill"}', values: "0+1x15"}
      - {series: 'tributary_gateway_alert_failures_total{instance="well"}', values: "0 1x14"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryAlertsDelayed",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_alerts_dropped_payments_total{instance="ill"}', values: "0 5 9"}
      - {series: 'tributary_alerts_dropped_payments_total{instance="well"}', values: "9 9 9"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryAlertsWindowFull",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  # Chain 3 is the HF chain.
  - interval: 1m
    input_series:
      - {series: 'tributary_outcomes_total{instance="a",chain="1",code="committed"}', values: "0+240000x40"}
      - {series: 'tributary_chain_rules_version{chain="1"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="2",code="committed"}', values: "0+30000x40"}
      - {series: 'tributary_chain_rules_version{chain="2"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="3",code="committed"}', values: "0+0x40"}
      - {series: 'tributary_chain_rules_version{chain="3"}', values: "8x40"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryChainHot",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{chain="1",severity="warning"}', value: 1}]
  # Neither the HF chain nor the drained chain 4 lowers the mean.
  - interval: 1m
    input_series:
      - {series: 'tributary_outcomes_total{instance="a",chain="1",code="committed"}', values: "0+240000x40"}
      - {series: 'tributary_chain_rules_version{chain="1"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="2",code="committed"}', values: "0+180000x40"}
      - {series: 'tributary_chain_rules_version{chain="2"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="3",code="committed"}', values: "0+0x40"}
      - {series: 'tributary_chain_rules_version{chain="3"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="4",code="committed"}', values: "0+0x40"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryChainHot",alertstate="firing"})
        eval_time: 40m
        exp_samples: []
  # A chain with little load is not hot.
  - interval: 1m
    input_series:
      - {series: 'tributary_outcomes_total{instance="a",chain="1",code="committed"}', values: "0+54000x40"}
      - {series: 'tributary_chain_rules_version{chain="1"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="2",code="committed"}', values: "0+0x40"}
      - {series: 'tributary_chain_rules_version{chain="2"}', values: "8x40"}
      - {series: 'tributary_outcomes_total{instance="a",chain="3",code="committed"}', values: "0+0x40"}
      - {series: 'tributary_chain_rules_version{chain="3"}', values: "8x40"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryChainHot",alertstate="firing"})
        eval_time: 40m
        exp_samples: []
  - interval: 1m
    input_series:
      - {series: 'up{instance="well",job="tributary-history"}', values: "1x3 0 1x120"}
      - {series: 'up{instance="ill",job="tributary-history"}', values: "1 0x120"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryBackupOrObserverDown",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{instance="ill",job="tributary-history",severity="page"}', value: 1}]
  # Node b has missed the reports of two backups, one of which now runs daily.
  - interval: 1m
    input_series:
      - {series: 'tributary_backup_age_seconds{instance="a",backup="ill",continuous="true"}', values: "5+60x9"}
      - {series: 'tributary_backup_age_seconds{instance="a",backup="well",continuous="true"}', values: "5x9"}
      - {series: 'tributary_backup_age_seconds{instance="b",backup="well",continuous="true"}', values: "5+60x9"}
      - {series: 'tributary_backup_age_seconds{instance="a",backup="daily",continuous="false"}', values: "5+60x9"}
      - {series: 'tributary_backup_age_seconds{instance="b",backup="daily",continuous="true"}', values: "900+60x9"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryBackupStopped",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{backup="ill",severity="page"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_screening_stale_lists{instance="ill"}', values: "1x20"}
      - {series: 'tributary_gateway_screening_reload_failed{instance="ill"}', values: "0x20"}
      - {series: 'tributary_gateway_screening_editions{instance="well"}', values: "1x17 2x2"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributarySanctionsListStale",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'tributary_gateway_screening_failures_total{instance="ill"}', values: "0+1x20"}
      - {series: 'tributary_gateway_screening_backlog{instance="well"}', values: "1x20"}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TributaryScreeningDelayed",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{instance="ill",severity="warning"}', value: 1}]
