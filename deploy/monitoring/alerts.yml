# Alert rules for Prometheus. Severity page: payments or settlement have stopped, or soon will.
# Severity warning: it can wait for the morning.
groups:
  - name: tributary
    rules:
      - alert: TributaryChainStuck
        expr: >-
          max by (chain) (tributary_chain_commits) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Chain {{ $labels.chain }} does not commit."
          description: "Its payments wait. Run `tributary status`."
      - alert: TributaryProcessDown
        expr: >-
          up{job="tributary"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: "Start it, or read its log. Stop no other machine."
      - alert: TributaryProcessNotReady
        expr: >-
          tributary_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          description: "`tributary status` has the reason. Stop no other machine."
      - alert: TributaryProcessRestarts
        expr: >-
          changes(process_start_time_seconds{job="tributary"}[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting."
          description: "Its log has one sentence for each end."
      - alert: TributaryPeerUnreachable
        expr: >-
          min by (peer) (tributary_peer_connected) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A node does not reach {{ $labels.peer }}."
          description: "Tell its operator. Stop no other machine."
      - alert: TributaryStillDrained
        expr: >-
          tributary_drained == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been drained for an hour."
          description: "Once the work is done, run `tributary node resume` on its machine."
      - alert: TributaryLeaderUnstable
        expr: >-
          max by (chain) (increase(tributary_leader_changes_total[10m])) > 30
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} keeps changing its leader."
          description: "Look for lost packets, a slow disk or a busy CPU."
      - alert: TributarySettlementLate
        expr: >-
          min by (chain, peer) (tributary_channel_age_seconds) > 60
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Messages from chain {{ $labels.chain }} to chain {{ $labels.peer }} are late."
          description: "Payments go on, merchants' balances wait. Check the relays and both chains."
      - alert: TributaryRelayAlarm
        expr: >-
          sum by (instance) (increase(tributary_relay_age_alarms_total[1m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds channels late."
          description: "Its log names the chain that it waits for."
      - alert: TributaryCommitsSlow
        expr: >-
          histogram_quantile(0.99, sum by (chain, le) (rate(tributary_commit_latency_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} takes over a second for some payments."
          description: "Compare the leader's CPU and log sync with those of the other nodes."
      - alert: TributaryOverloaded
        expr: >-
          increase(tributary_router_refusals_total{reason="overloaded"}[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses payments as overloaded."
          description: "Find the front-end that sends too much, or add a chain."
      - alert: TributaryDiskAlmostFull
        expr: >-
          min by (instance) (tributary_disk_free_bytes) < 2 * 1024 ^ 3
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 2 GiB free."
          description: "Add space now. A node with a full disk stops."
      - alert: TributaryDiskFilling
        expr: >-
          min by (instance) (tributary_disk_free_bytes / tributary_disk_size_bytes) < 0.1
          or min by (instance) (predict_linear(tributary_disk_free_bytes[6h], 7 * 86400)) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is 90 % full, or will be full within a week."
          description: "Add space."
      - alert: TributaryClockOff
        expr: >-
          abs(tributary_clock_offset_seconds) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the others by more than 2 s."
          description: "Set it by NTP."
      - alert: TributaryCertificateEndsSoon
        expr: >-
          tributary_certificate_end_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} ends within 30 days."
          description: "Renew it. No restart is needed."
      - alert: TributaryCertificateEnds
        expr: >-
          tributary_certificate_end_timestamp_seconds - time() < 2 * 86400
        labels: {severity: page}
        annotations:
          summary: "A certificate of {{ $labels.instance }} ends within two days."
          description: "Renew it now. Afterwards its peers refuse new connections."
      - alert: TributaryBlocksMissing
        expr: >-
          max by (instance) (tributary_archive_missing_blocks) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks old blocks."
          description: "Replace no other disk until it has them."
      - alert: TributaryDenied
        expr: >-
          sum by (instance) (increase(tributary_denied_total[10m]) or increase(tributary_router_denied_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees a certificate used beyond its rights, or a revoked one."
          description: "Find its holder. Revoke it if it is stolen."
      - alert: TributaryUnwatched
        expr: >-
          absent(up{job="tributary"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no job named tributary."
          description: "Without it, a process that is down raises no alert."
