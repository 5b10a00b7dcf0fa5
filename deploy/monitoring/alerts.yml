groups:
  - name: folklore
    rules:
      - alert: FolkloreNodeDown
        expr: up{job="folklore"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped. Check the process and the token."

      - alert: FolkloreGatewayDown
        expr: up{job="folklore-gateway"} == 0
        # A gateway that stops closes its port, and may then need 645 s to finish its answers.
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "Gateway {{ $labels.instance }} cannot be scraped. Check the process and the token."

      # Agents see no error meanwhile, because the gateway still forwards their calls.
      - alert: FolkloreGatewayCutOff
        expr: folklore_gateway_daemon_ready == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Gateway {{ $labels.instance }} cannot use its daemon. Its /folklore/health says why."

      # A node is not cut off if its git mailbox works, or if it expects no member to be online.
      - alert: FolkloreBankCutOff
        expr: >
          folklore_bank_connected_peers == 0 and folklore_bank_known_peers > 0
          unless ignoring (state) folklore_bank_state{state=~"alone|in-sync|syncing"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no peer in bank {{ $labels.bank }}. Run 'folklore doctor' there."

      # Every node on each side reports a split, so this gives one alert per bank.
      - alert: FolkloreBankSplit
        expr: count by (bank) (folklore_bank_split_seconds > 0 and folklore_bank_connected_peers > 0)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Bank {{ $labels.bank }} is split. 'folklore peers' on any member lists those that it cannot reach."

      # An always-on member vanished alone. The second part is for nodes of earlier releases, which form a full mesh.
      - alert: FolklorePeersMissing
        expr: >
          sum without (state) (folklore_bank_members{state="missing"}) > 0
          or ((folklore_bank_connected_peers > 0) < (folklore_bank_known_peers <= 16)
          unless ignoring (state) folklore_bank_members)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} misses some peers of bank {{ $labels.bank }}. Run 'folklore peers' there."

      - alert: FolkloreBankBehind
        expr: folklore_bank_lag_seconds > 300 and folklore_bank_connected_peers > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} completes no sync of bank {{ $labels.bank }}. Check its link and disk."

      # Every holder of the bank counts the copies of every shard, so this gives one alert per shard.
      - alert: FolkloreShardTooFewCopies
        expr: min by (bank) (folklore_shard_copies < folklore_shard_wanted_copies)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Shard {{ $labels.bank }} has too few copies. 'folklore doctor' on a holder says how to add one."

      - alert: FolkloreDuplicateIdentity
        expr: folklore_duplicate_identities > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sees two nodes with one identity. Run 'folklore doctor' there."

      - alert: FolkloreWritesSuspended
        expr: folklore_store_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes. Check its disk."

      - alert: FolkloreFilesDamaged
        expr: folklore_damaged_files > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has damaged files. Run 'folklore doctor' there."

      - alert: FolkloreThreadsTooFewCopies
        expr: folklore_threads_too_few_copies > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has threads that no other member has. Run 'folklore doctor' there."

      - alert: FolkloreModelJobsFailed
        expr: sum without (state) (folklore_induction_jobs{state="failed"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} gave up on model jobs. Run 'folklore jobs' there."

      - alert: FolkloreModelUnavailable
        expr: folklore_induction_resting > 0 and ignoring (state) folklore_induction_jobs{state="waiting"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use its model service. Run 'folklore jobs' there."

      - alert: FolkloreModelJobsStuck
        expr: folklore_induction_oldest_job_seconds > 6 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a model job that has waited for hours. Run 'folklore jobs' there."

      - alert: FolkloreEventsDropped
        expr: sum without (cause) (increase(folklore_hook_events_dropped_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lost events of its agents. Run 'folklore doctor' there."

      # increase() extrapolates, so two misses count as a little more than 2.
      - alert: FolkloreBriefingsMissed
        expr: increase(folklore_briefings_missed_total[15m]) > 2.5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} briefs its agents too late. Run 'folklore doctor' there."

      # New examples stop at 75 %, and lessons and corrections at 100 %.
      - alert: FolkloreQuotaLow
        expr: folklore_bank_quota_used_percent >= 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is using up its quota in bank {{ $labels.bank }}. The owner can raise it: 'folklore doctor' there says how."

      # Erasing runs writes a new copy of the database, which must still fit.
      - alert: FolkloreDiskLow
        expr: (folklore_disk_free_bytes > 0) < 2 * folklore_store_bytes + 2 ^ 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is short of disk space. Enlarge the disk, or keep fewer runs with 'folklore runs retention'."
