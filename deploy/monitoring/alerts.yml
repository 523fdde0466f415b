# Alert rules for Prometheus. Severity page: payments or settlement have stopped, or soon will.
# Severity warning: it can wait for the morning.
groups:
  - name: tributary
    rules:
      # A dead process exports nothing. These two rules remember what it was for as long as it is a
      # target that is down.
      - record: tributary:replicas
        expr: >-
          group by (instance, chain) (
            tributary_chain_commits
            or (last_over_time(tributary_chain_commits[1h]) unless on (instance) up == 1)
            or (last_over_time(tributary:replicas[1h]) and on (instance) up == 0))
      # A router's institution is the first of: the target's label router_of, what the router says,
      # what it has said, and the NAME of an instance NAME-router. Older routers say nothing, and
      # count as those of one institution.
      - record: tributary:routers
        expr: >-
          group by (instance, institution) (
            label_replace(up{router_of!=""}, "institution", "$1", "router_of", "(.*)")
            or on (instance) tributary_signing_key_registered
            or on (instance) (last_over_time(tributary:routers[1h]) and on (instance) up == 0)
            or on (instance) label_replace(
              up{job="tributary", instance=~".+-router"}, "institution", "$1", "instance", "(.+)-router")
            or on (instance) (tributary_build_info{role="router"} unless on (instance) tributary_chain_reachable))
      # Routers and gateways tell which chains there are. If none of them reports, the chains are
      # those that were seen before. If none was ever seen, the alert names no chain.
      - alert: TributaryNoNodeReports
        expr: >-
          ((max by (chain) (tributary_chain_reachable) == 0
              or (group by (chain) (tributary:replicas) unless on () tributary_chain_reachable))
            unless on (chain) tributary_chain_commits)
          or (absent(tributary_chain_commits) unless on () (tributary:replicas or tributary_chain_reachable))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No node of {{ with $labels.chain }}chain {{ . }}{{ else }}any chain{{ end }} reports."
          description: "Its payments have stopped. Run `tributary status`, and start the nodes."
      # The second part is for a target that is down while no router was ever seen.
      - alert: TributaryInstitutionCannotPay
        expr: >-
          (group by (institution) (tributary:routers)
            unless group by (institution) (tributary:routers and on (instance) tributary_ready == 1))
          or (group(up{job="tributary"} == 0)
            unless on () (tributary:routers or tributary_build_info{role="router"}))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No router {{ with $labels.institution }}of institution {{ . }} {{ end }}is up and ready."
          description: "Its payments fail. `tributary status` tells whether the router, its signing key or a chain is the cause."
      - alert: TributarySigningKeyRevoked
        expr: >-
          tributary_signing_key_registered == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} signs with a key that is not registered."
          description: "Every chain refuses its payments. Register a key with `tributary institutions add-key`, and restart the router with it."
      - alert: TributaryKeyDeviceDown
        expr: >-
          tributary_key_device_up == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot sign with {{ $labels.device }}."
          description: "`tributary status` tells why. The process uses the device again as soon as it is back."
      - alert: TributaryKeyDeviceSlow
        expr: >-
          (tributary_key_device_wait_seconds > 0.25 or rate(tributary_key_device_failures_total[2m]) > 0)
          and max_over_time(tributary_key_device_up[2m]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} signs slowly, or not always."
          description: "Payments or settlements wait for it. Check the device's load and its connection."
      - alert: TributaryGatewayCutOff
        expr: >-
          max by (instance) (tributary_chain_reachable) == 0
          and on (instance) tributary_build_info{role="gateway"}
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The gateway {{ $labels.instance }} reaches no chain."
          description: "Its payments fail. Its /readyz has the reason."
      - alert: TributaryGatewaysDown
        expr: >-
          max by (gateway_of) (up{job="tributary-gateway"}) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No gateway {{ with $labels.gateway_of }}of institution {{ . }} {{ end }}answers."
          description: "Payments over HTTP fail. Start it, or read its log."
      - alert: TributaryLimitReached
        expr: >-
          max by (limit, chain, institution, peer) (tributary_limit_used{scope="chain"} >= tributary_limit_max)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Chain {{ $labels.chain }} has reached its limit `{{ $labels.limit }}`{{ with $labels.institution }} for institution {{ . }}{{ end }}{{ with $labels.peer }} to chain {{ . }}{{ end }}."
          description: "It refuses payments. `tributary status` says which, and what to do."
      - alert: TributaryLimitNear
        expr: >-
          max by (limit, chain, institution, peer) (tributary_limit_used{scope="chain"} / tributary_limit_max) >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} is at {{ $value | humanizePercentage }} of its limit `{{ $labels.limit }}`{{ with $labels.institution }} for institution {{ . }}{{ end }}{{ with $labels.peer }} to chain {{ . }}{{ end }}."
          description: "At the limit it refuses payments. `tributary status` says what to do."
      - alert: TributaryProcessLimitNear
        expr: >-
          avg_over_time(tributary_limit_used{scope="process"}[2m]) / tributary_limit_max >= 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its limit `{{ $labels.limit }}`."
          description: "At the limit its callers must try again. docs/operate/monitoring.md lists the limits."
      # This one also works for older nodes, and for a limit that is reached only between two scrapes.
      - alert: TributaryRefusedAtLimit
        expr: >-
          min by (chain, code) (increase(tributary_outcomes_total{code=~"too_many_keys|too_many_waiting|limit_reached"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} has refused something as {{ $labels.code }}."
          description: "Run `tributary status` and `tributary rules show`."
      - alert: TributaryIdsOutsideWindow
        expr: >-
          min by (chain, code) (increase(tributary_outcomes_total{code=~"expired|from_future"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} keeps answering {{ $labels.code }}."
          description: "Payment ids contain the time. Set the clocks of front-ends and gateways by NTP."
      - alert: TributaryChannelFrozen
        expr: >-
          max by (chain) (tributary_chain_frozen_channels) > 0
        labels: {severity: page}
        annotations:
          summary: "Chain {{ $labels.chain }} takes no messages of a chain that has broken a rule."
          description: "`tributary status` names it. Keep the data of both, and compare their books."
      - alert: TributaryTooFewValidators
        expr: >-
          max by (chain) (tributary_chain_validators) < 3 and max by (chain) (tributary_chain_validators_most) >= 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} had three validators or more, and has {{ $value }}."
          description: "One fault stops it. Run `tributary validators add`."
      - alert: TributaryOldRules
        expr: >-
          max by (chain) (tributary_chain_lacks_terms) == 1
          or max by (chain) (tributary_chain_rules_version) < scalar(max(tributary_chain_rules_version))
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The rules of chain {{ $labels.chain }} are too old for keys and holds, or older than those of another chain."
          description: "Run `tributary rules upgrade` once every program is upgraded."
      - alert: TributaryKeyRecovery
        expr: max by (chain) (tributary_chain_open_recoveries) > 0
        labels: {severity: page}
        annotations:
          summary: "A proposal would replace or end all keys of a member."
          description: "Run `tributary proposals`. If the member has not asked for it, it must object within the delay."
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
          up{job=~"tributary|tributary-gateway"} == 0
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
          changes(process_start_time_seconds{job=~"tributary|tributary-gateway|tributary-history"}[15m]) > 3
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
      - alert: TributaryLinkBroken
        expr: >-
          tributary_broken_links > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches a node only through another one."
          description: "`tributary status` names the link. Repair it, and stop no machine until then."
      - alert: TributaryFinding
        expr: >-
          sum without (level) (tributary_findings) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a fault."
          description: "`tributary status` on its machine names it, and says what to do."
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
      # A metric is only its node's word, so this alert names no validator.
      - alert: TributaryDoubleSignature
        expr: >-
          max by (chain) (tributary_double_signers) > 0
        labels: {severity: page}
        annotations:
          summary: "A node reports that a validator of chain {{ $labels.chain }} has signed twice."
          description: "`tributary evidence list` verifies that, and names the validator. Export the evidence, and replace it."
      - alert: TributaryRoundsFail
        expr: >-
          max by (chain) (increase(tributary_bft_failed_rounds_total[10m])) > 20
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} often needs further rounds for a block."
          description: "Look for lost packets, a slow disk, a slow key device or a busy CPU."
      - alert: TributaryProposalsRefused
        expr: >-
          count by (chain, reason) (increase(tributary_bft_refused_proposals_total[10m]) > 0) > 1
        labels: {severity: warning}
        annotations:
          summary: "Several validators of chain {{ $labels.chain }} have refused a proposal: {{ $labels.reason }}."
          description: "The proposer has a wrong clock, is overloaded, or lies. The logs of the nodes say which one was replaced."
      # The series begins with the first false reply, which the second part finds.
      - alert: TributaryFalseReceipts
        expr: >-
          group by (chain, validator) (increase(tributary_router_refused_receipts_total[10m]) > 0
            or (tributary_router_refused_receipts_total unless last_over_time(tributary_router_refused_receipts_total[1h] offset 10m)))
        labels: {severity: warning}
        annotations:
          summary: "A router has refused receipts of validator {{ $labels.validator }} of chain {{ $labels.chain }}."
          description: "The router has asked the other validators instead. If this repeats, replace that one."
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
      # Only the HF chain and chains with slots tell their rules. The mean is that of the user chains,
      # so the count leaves one out.
      - record: tributary:chain_load
        expr: >-
          max by (chain) (sum by (instance, chain) (rate(tributary_outcomes_total[5m])))
          and on (chain) tributary_chain_rules_version
      - alert: TributaryChainHot
        expr: >-
          tributary:chain_load > 1000
          > 1.5 * scalar(sum(tributary:chain_load) / (count(tributary:chain_load) - 1))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Chain {{ $labels.chain }} has over 1.5 times the mean load of the user chains."
          description: "`tributary chains balance --dry-run` shows which slots to move."
      - alert: TributaryDiskAlmostFull
        expr: >-
          min by (instance) (tributary_disk_free_bytes) < 2 * 1024 ^ 3
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 2 GiB free."
          description: "Add space now. A node with a full disk stops."
      # Nodes make the forecast. Of a chain's limit, the replica that sees the earliest end counts.
      - alert: TributaryFullSoon
        expr: >-
          (min by (instance, resource) (tributary_full_in_seconds{chain=""})
            or min by (resource, chain, institution) (tributary_full_in_seconds{chain!=""})) < 14 * 86400
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "At this rate the {{ with $labels.chain }}room of chain {{ . }} for `{{ $labels.resource }}`{{ else }}{{ $labels.resource }} of {{ $labels.instance }}{{ end }}{{ with $labels.institution }} of institution {{ . }}{{ end }} is full in {{ $value | humanizeDuration }}."
          description: "`tributary status` says what to do, and so does docs/operate/monitoring.md under Forecasts."
      # The second part is for nodes of release 0.2, which make no forecast.
      - alert: TributaryDiskFilling
        expr: >-
          min by (instance) (tributary_disk_free_bytes / tributary_disk_size_bytes) < 0.1
          or (min by (instance) (predict_linear(tributary_disk_free_bytes[6h], 7 * 86400)) < 0
            unless on (instance) last_over_time(tributary_full_in_seconds[6h]))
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
          summary: "A certificate of {{ $labels.instance }} {{ if lt $value 0.0 }}has ended{{ else }}ends within two days{{ end }}."
          description: "Renew it now. After its end, its peers refuse new connections."
      - alert: TributaryHeadroomLow
        expr: >-
          tributary_clearing_headroom_low == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The institution of {{ $labels.instance }} has less than a third of its {{ $labels.currency }} cover left."
          description: "Wire the agent more cover, or settle a window. Without headroom, payments to other institutions are refused."
      - alert: TributaryDatabaseDown
        expr: >-
          tributary_gateway_database_up == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The gateway {{ $labels.instance }} cannot use its database."
          description: "Payments with texts fail, and API keys are accepted only for a set time. Its log has the reason."
      - alert: TributarySanctionsListStale
        expr: >-
          tributary_gateway_screening_stale_lists + tributary_gateway_screening_reload_failed > 0
          or tributary_gateway_screening_editions > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The gateway {{ $labels.instance }} may screen with old sanctions lists."
          description: "A list is stale, new files were refused, or the gateways have different lists. Its log has the reason."
      - alert: TributaryScreeningDelayed
        expr: >-
          increase(tributary_gateway_screening_failures_total[5m]) > 0
          or (min_over_time(tributary_gateway_screening_backlog[2h]) > 0 and tributary_gateway_screening_backlog offset 2h)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Live screening at the gateway {{ $labels.instance }} fails or is behind."
          description: "Listed parties may not be frozen yet, cleared ones not reopened, and transfers may wait. Its log has the reason for failures."
      - alert: TributaryApiKeysStale
        expr: >-
          tributary_gateway_api_keys_age_seconds > 30
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The gateway {{ $labels.instance }} cannot check its API keys."
          description: "It can miss revocations, and refuses keys after api_key_grace_seconds. Its log has the reason."
      - alert: TributaryIndexLags
        expr: >-
          tributary_gateway_index_lag_seconds > 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The index of {{ $labels.instance }} is behind the ledger."
          description: "Lists lack the newest payments. See `tributary index status`, and check the database's disk."
      - alert: TributaryIso20022OrdersWait
        expr: >-
          tributary_gateway_iso20022_open_orders > 100
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Many orders of ISO 20022 stay open at {{ $labels.instance }}."
          description: "Repeat one: its pacs.002 says why it is pending. The gateway of a payee's bank may be down."
      - alert: TributaryIso20022InboxFills
        expr: >-
          tributary_gateway_iso20022_inbox_messages > 1000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Many messages of ISO 20022 wait in the inbox of {{ $labels.instance }}."
          description: "Check the system that takes them. Beyond 10,000 of one sender, its further ones are held back."
      - alert: TributaryReferencesWait
        expr: >-
          tributary_gateway_waiting_references_bytes > 268435456
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Many texts of references wait at {{ $labels.instance }} for the database."
          description: "Beyond 1 GiB, new ones are lost. Bring the database back, or give it a faster disk."
      - alert: TributaryReferencesLost
        expr: >-
          increase(tributary_gateway_lost_references_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The gateway {{ $labels.instance }} has lost texts of references."
          description: "Their payments show a hash instead. Check the database and the gateway's disk."
      - alert: TributaryWiresAwaited
        expr: >-
          tributary_clearing_awaits_wires == 1
        labels: {severity: warning}
        annotations:
          summary: "After the restore, no window of {{ $labels.currency }} closes and no cover leaves."
          description: "The agent must enter the wires since the backup again, and run `tributary clearing resume` with the bank's totals."
      - alert: TributaryBlocksMissing
        expr: >-
          max by (instance) (tributary_archive_missing_blocks) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks old blocks."
          description: "Replace no other disk until it has them."
      - alert: TributaryObserverAlarm
        expr: >-
          tributary_observer_alarm == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot confirm what the validators of chain {{ $labels.chain }} have signed."
          description: "Keep its file alarms/chain-N.json, and follow docs/operate/observer.md."
      - alert: TributaryMemberAlarm
        expr: >-
          tributary_member_alarms > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has movements that differ from proved balances."
          description: "Its log names the accounts. Follow docs/operate/observer.md."
      - alert: TributaryObserverBehind
        expr: >-
          tributary_observer_behind_seconds > 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is behind on chain {{ $labels.chain }}."
          description: "Its answers are old. Its log says which nodes do not serve blocks."
      - alert: TributaryWarehouseBehind
        expr: >-
          time() - (tributary_warehouse_complete_timestamp_seconds or tributary_member_complete_timestamp_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The warehouse of {{ $labels.instance }} lacks the last minutes."
          description: "Check its store, and read its log."
      - alert: TributaryAlertsDelayed
        expr: >-
          (increase(tributary_alerts_failures_total[5m]) or increase(tributary_gateway_alert_failures_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot pass on alerts about payments."
          description: "Compliance officers get them late. Check the store of alerts, and read its log."
      - alert: TributaryAlertsWindowFull
        expr: >-
          increase(tributary_alerts_dropped_payments_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} forgets payments before their window ends."
          description: "It misses slow patterns. Raise `payments_max` under `[alerts]`, or shorten `window_seconds`."
      - alert: TributaryBackupBehind
        expr: >-
          tributary_backup_lag_seconds > 60
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The backup {{ $labels.instance }} is behind."
          description: "A restore would lose all that was paid since. Its log names the chain or the store that fails."
      # The nodes report this, so it needs nothing of the backup. The newest report counts.
      - alert: TributaryBackupStopped
        expr: >-
          min by (backup) (tributary_backup_age_seconds{continuous="true"})
          <= min by (backup) (tributary_backup_age_seconds) > 60
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The continuous backup by {{ $labels.backup }} has completed no run for {{ $value | humanizeDuration }}."
          description: "A restore would lose all that was paid since. Start it, or read its log. If you gave it up, run `tributary backup forget`."
      # The average also finds a process that ends soon after each start.
      - alert: TributaryBackupOrObserverDown
        expr: >-
          avg_over_time(up{job="tributary-history"}[2m]) < 0.5
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The backup or observer {{ $labels.instance }} does not answer."
          description: "It copies and checks no blocks, and its own alerts cannot fire. Start it, or read its log."
      - alert: TributaryOldBlocksProblem
        expr: >-
          tributary_packs_problem == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a problem with its old blocks."
          description: "Reads of them can fail, and its disk grows. `tributary status` has the reason."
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
