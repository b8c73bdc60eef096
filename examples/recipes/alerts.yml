# Prometheus rules for the metrics of `recordMetrics`. Add this file to `rule_files`.
# The names are those that OpenTelemetry's Prometheus exporter and the Collector give. Export at least once a minute.
groups:
  - name: redlock
    rules:
      - alert: RedlockLockLost
        expr: increase(redlock_hold_losses_total[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: A lock ended before its release, so work may have run without it.
          description: Check the data that it protects. If you let locks expire on purpose, select redlock_ending="lost".

      - alert: RedlockAcquiresFail
        expr: increase(redlock_acquire_failures_total{redlock_outcome=~"unavailable|misuse"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: Acquires fail, and not because another client holds the lock.
          description: The error's message has each node's answer.

      - alert: RedlockNoQuorum
        expr: 2 * redlock_nodes_voting <= redlock_nodes_configured
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Too few nodes can vote, so this client gets no lock.
          description: Start the nodes that are down. A restarted node votes after one maximum TTL.

      # A restart with its quarantine of 30 s stays below this. Raise `for` if your maximum TTL is longer.
      - alert: RedlockNodeCannotVote
        expr: redlock_nodes_voting < redlock_nodes_configured
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A node cannot vote.
          description: Postpone further restarts. redlock.probe() names the node and its problem.

      - alert: RedlockNodeInterrupted
        expr: increase(redlock_node_losses_total[5m]) > 0 or increase(redlock_node_quarantines_total[5m]) > 0
        labels: { severity: info }
        annotations:
          summary: A node was unreachable or in quarantine.
          description: The label redlock_node names it. A planned restart does this too.

      - alert: RedlockNodeWarning
        expr: increase(redlock_node_warnings_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: A node may be unsafe, or its clock has jumped.
          description: The events finding and node-warning have the message and its remedy.
