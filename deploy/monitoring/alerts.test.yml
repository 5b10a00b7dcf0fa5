# For `promtool test rules`. Each fault lasts 20 minutes: its alert must wait, fire and clear.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{instance="a", job="folklore"}', values: 0+0x19 1+0x5 }
    alert_rule_test:
      - { alertname: FolkloreNodeDown, eval_time: 1m, exp_alerts: [] }
      - alertname: FolkloreNodeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: folklore }
            exp_annotations: { summary: "a cannot be scraped. Check the process and the token." }
      - { alertname: FolkloreNodeDown, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_bank_connected_peers{instance="a", bank="team"}', values: 0+0x19 2+0x5 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="team"}', values: 2+0x19 2+0x5 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="unshared"}', values: 0+0x19 0+0x5 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="unshared"}', values: 0+0x19 0+0x5 }
    alert_rule_test:
      - { alertname: FolkloreBankCutOff, eval_time: 0m, exp_alerts: [] }
      - alertname: FolkloreBankCutOff
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, bank: team }
            exp_annotations: { summary: "a has no peer in bank team. Run 'folklore doctor' there." }
      - { alertname: FolkloreBankCutOff, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_bank_connected_peers{instance="a", bank="team"}', values: 1+0x19 3+0x5 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="team"}', values: 3+0x19 3+0x5 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="large"}', values: 32+0x19 32+0x5 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="large"}', values: 90+0x19 90+0x5 }
    alert_rule_test:
      - { alertname: FolklorePeersMissing, eval_time: 14m, exp_alerts: [] }
      - alertname: FolklorePeersMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, bank: team }
            exp_annotations: { summary: "a misses some peers of bank team. Run 'folklore peers' there." }
      - { alertname: FolklorePeersMissing, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_bank_lag_seconds{instance="a", bank="team"}', values: 400+0x19 20+0x5 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="team"}', values: 1+0x19 1+0x5 }
    alert_rule_test:
      - { alertname: FolkloreBankBehind, eval_time: 4m, exp_alerts: [] }
      - alertname: FolkloreBankBehind
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, bank: team }
            exp_annotations: { summary: "a completes no sync of bank team. Check its link and disk." }
      - { alertname: FolkloreBankBehind, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_duplicate_identities{instance="a"}', values: 1+0x19 0+0x5 }
    alert_rule_test:
      - { alertname: FolkloreDuplicateIdentity, eval_time: 1m, exp_alerts: [] }
      - alertname: FolkloreDuplicateIdentity
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a sees two nodes with one identity. Run 'folklore doctor' there." }
      - { alertname: FolkloreDuplicateIdentity, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_store_writable{instance="a"}', values: 0+0x19 1+0x5 }
    alert_rule_test:
      - { alertname: FolkloreWritesSuspended, eval_time: 0m, exp_alerts: [] }
      - alertname: FolkloreWritesSuspended
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a refuses writes. Check its disk." }
      - { alertname: FolkloreWritesSuspended, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_damaged_files{instance="a"}', values: 2+0x19 0+0x5 }
    alert_rule_test:
      - { alertname: FolkloreFilesDamaged, eval_time: 4m, exp_alerts: [] }
      - alertname: FolkloreFilesDamaged
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has damaged files. Run 'folklore doctor' there." }
      - { alertname: FolkloreFilesDamaged, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_threads_too_few_copies{instance="a"}', values: 3+0x19 0+0x5 }
    alert_rule_test:
      - { alertname: FolkloreThreadsTooFewCopies, eval_time: 4m, exp_alerts: [] }
      - alertname: FolkloreThreadsTooFewCopies
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has threads that no other member has. Run 'folklore doctor' there." }
      - { alertname: FolkloreThreadsTooFewCopies, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_induction_jobs{instance="a", state="failed"}', values: 2+0x19 0+0x5 }
      - { series: 'folklore_induction_jobs{instance="a", state="waiting"}', values: 5+0x19 5+0x5 }
    alert_rule_test:
      - { alertname: FolkloreModelJobsFailed, eval_time: 14m, exp_alerts: [] }
      - alertname: FolkloreModelJobsFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a gave up on model jobs. Run 'folklore jobs' there." }
      - { alertname: FolkloreModelJobsFailed, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_induction_resting{instance="a"}', values: 1+0x19 1+0x5 }
      - { series: 'folklore_induction_jobs{instance="a", state="waiting"}', values: 5+0x19 0+0x5 }
    alert_rule_test:
      - { alertname: FolkloreModelUnavailable, eval_time: 14m, exp_alerts: [] }
      - alertname: FolkloreModelUnavailable
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a cannot use its model service. Run 'folklore jobs' there." }
      - { alertname: FolkloreModelUnavailable, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_bank_split_seconds{instance="a", bank="team"}', values: 10+60x19 0+0x5 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="team"}', values: 6+0x25 }
      - { series: 'folklore_bank_split_seconds{instance="b", bank="team"}', values: 10+60x19 0+0x5 }
      - { series: 'folklore_bank_connected_peers{instance="b", bank="team"}', values: 6+0x25 }
      - { series: 'folklore_bank_split_seconds{instance="a", bank="whole"}', values: 0+0x25 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="whole"}', values: 6+0x25 }
      - { series: 'folklore_bank_members{instance="a", bank="large", state="missing"}', values: 1+0x19 0+0x5 }
      - { series: 'folklore_bank_state{instance="a", bank="lost", state="cut-off"}', values: 1+0x25 }
      - { series: 'folklore_bank_state{instance="a", bank="lost", state="alone"}', values: 0+0x25 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="lost"}', values: 0+0x25 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="lost"}', values: 90+0x25 }
    alert_rule_test:
      - { alertname: FolkloreBankSplit, eval_time: 1m, exp_alerts: [] }
      - alertname: FolkloreBankSplit
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, bank: team }
            exp_annotations:
              summary: "Bank team is split. 'folklore peers' on any member lists those that it cannot reach."
      - { alertname: FolkloreBankSplit, eval_time: 20m, exp_alerts: [] }
      - alertname: FolklorePeersMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, bank: large }
            exp_annotations: { summary: "a misses some peers of bank large. Run 'folklore peers' there." }
      - { alertname: FolklorePeersMissing, eval_time: 20m, exp_alerts: [] }
      - alertname: FolkloreBankCutOff
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, bank: lost }
            exp_annotations: { summary: "a has no peer in bank lost. Run 'folklore doctor' there." }

  # Sleeping laptops, finished jobs and a team that syncs through git raise no alert.
  - interval: 1m
    input_series:
      - { series: 'folklore_bank_connected_peers{instance="a", bank="laptops"}', values: 6+0x25 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="laptops"}', values: 12+0x25 }
      - { series: 'folklore_bank_state{instance="a", bank="laptops", state="in-sync"}', values: 1+0x25 }
      - { series: 'folklore_bank_members{instance="a", bank="laptops", state="away"}', values: 6+0x25 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="jobs"}', values: 0+0x25 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="jobs"}', values: 12+0x25 }
      - { series: 'folklore_bank_state{instance="a", bank="jobs", state="alone"}', values: 1+0x25 }
      - { series: 'folklore_bank_members{instance="a", bank="jobs", state="stopped"}', values: 6+0x25 }
      - { series: 'folklore_bank_connected_peers{instance="a", bank="git"}', values: 0+0x25 }
      - { series: 'folklore_bank_known_peers{instance="a", bank="git"}', values: 12+0x25 }
      - { series: 'folklore_bank_state{instance="a", bank="git", state="in-sync"}', values: 1+0x25 }
      - { series: 'folklore_bank_members{instance="a", bank="git", state="mailbox"}', values: 6+0x25 }
    alert_rule_test:
      - { alertname: FolkloreBankCutOff, eval_time: 20m, exp_alerts: [] }
      - { alertname: FolkloreBankSplit, eval_time: 20m, exp_alerts: [] }
      - { alertname: FolklorePeersMissing, eval_time: 20m, exp_alerts: [] }

  # Node b misses only two briefings, and its jobs move. The counts of node a expire after half an hour.
  - interval: 1m
    input_series:
      - { series: 'folklore_hook_events_dropped_total{instance="a", cause="queue"}', values: 0+0x4 1+0x25 0+0x5 }
      - { series: 'folklore_hook_events_dropped_total{instance="a", cause="deadline"}', values: 0+0x4 7+0x25 0+0x5 }
      - { series: 'folklore_briefings_missed_total{instance="a"}', values: 0+0x4 3+0x25 0+0x5 }
      - { series: 'folklore_briefings_missed_total{instance="b"}', values: 0+0x4 2+0x31 }
      - { series: 'folklore_induction_oldest_job_seconds{instance="a"}', values: 22000+60x19 0+0x16 }
      - { series: 'folklore_induction_oldest_job_seconds{instance="b"}', values: 3000+0x36 }
    alert_rule_test:
      - { alertname: FolkloreEventsDropped, eval_time: 4m, exp_alerts: [] }
      - alertname: FolkloreEventsDropped
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has lost events of its agents. Run 'folklore doctor' there." }
      - { alertname: FolkloreEventsDropped, eval_time: 33m, exp_alerts: [] }
      - alertname: FolkloreBriefingsMissed
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a briefs its agents too late. Run 'folklore doctor' there." }
      - { alertname: FolkloreBriefingsMissed, eval_time: 33m, exp_alerts: [] }
      - { alertname: FolkloreModelJobsStuck, eval_time: 14m, exp_alerts: [] }
      - alertname: FolkloreModelJobsStuck
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has a model job that has waited for hours. Run 'folklore jobs' there." }
      - { alertname: FolkloreModelJobsStuck, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_shard_copies{instance="a", bank="corpus@2/4"}', values: 1+0x19 2+0x5 }
      - { series: 'folklore_shard_wanted_copies{instance="a", bank="corpus@2/4"}', values: 2+0x19 2+0x5 }
      - { series: 'folklore_shard_copies{instance="b", bank="corpus@2/4"}', values: 1+0x19 2+0x5 }
      - { series: 'folklore_shard_wanted_copies{instance="b", bank="corpus@2/4"}', values: 2+0x19 2+0x5 }
    alert_rule_test:
      - { alertname: FolkloreShardTooFewCopies, eval_time: 4m, exp_alerts: [] }
      - alertname: FolkloreShardTooFewCopies
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, bank: corpus@2/4 }
            exp_annotations:
              summary: "Shard corpus@2/4 has too few copies. 'folklore doctor' on a holder says how to add one."
      - { alertname: FolkloreShardTooFewCopies, eval_time: 20m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'folklore_bank_quota_used_percent{instance="a", bank="fleet"}', values: 59+0x4 60+0x9 6+0x5 }
      - { series: 'folklore_disk_free_bytes{instance="a"}', values: 4000000000+0x4 3000000000+0x9 4000000000+0x5 }
      - { series: 'folklore_store_bytes{instance="a"}', values: 1000000000+0x20 }
    alert_rule_test:
      - { alertname: FolkloreQuotaLow, eval_time: 9m, exp_alerts: [] }
      - alertname: FolkloreQuotaLow
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, bank: fleet }
            exp_annotations:
              summary: "a is using up its quota in bank fleet. The owner can raise it: 'folklore doctor' there says how."
      - { alertname: FolkloreQuotaLow, eval_time: 15m, exp_alerts: [] }
      - { alertname: FolkloreDiskLow, eval_time: 9m, exp_alerts: [] }
      - alertname: FolkloreDiskLow
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a is short of disk space. Enlarge the disk, or keep fewer runs with 'folklore runs retention'."
      - { alertname: FolkloreDiskLow, eval_time: 15m, exp_alerts: [] }

  # Gateway b only restarts, and the daemon of gateway d does too.
  - interval: 1m
    input_series:
      - { series: 'up{instance="a", job="folklore-gateway"}', values: 0+0x19 1+0x5 }
      - { series: 'up{instance="b", job="folklore-gateway"}', values: 1+0x3 0+0x11 1+0x9 }
      - { series: 'folklore_gateway_daemon_ready{instance="c"}', values: 0+0x19 1+0x5 }
      - { series: 'folklore_gateway_daemon_ready{instance="d"}', values: 1+0x3 0+0x1 1+0x19 }
    alert_rule_test:
      - { alertname: FolkloreGatewayDown, eval_time: 14m, exp_alerts: [] }
      - alertname: FolkloreGatewayDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: folklore-gateway }
            exp_annotations: { summary: "Gateway a cannot be scraped. Check the process and the token." }
      - { alertname: FolkloreGatewayDown, eval_time: 20m, exp_alerts: [] }
      - { alertname: FolkloreGatewayCutOff, eval_time: 4m, exp_alerts: [] }
      - alertname: FolkloreGatewayCutOff
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, instance: c }
            exp_annotations: { summary: "Gateway c cannot use its daemon. Its /folklore/health says why." }
      - { alertname: FolkloreGatewayCutOff, eval_time: 20m, exp_alerts: [] }
