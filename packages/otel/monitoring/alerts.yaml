# Prometheus alerting rules. The durations and thresholds are a starting point: adapt them to your service.
groups:
  - name: quorate
    rules:
      - alert: QuorateDisconnected
        expr: sum by (job, instance) (quorate_client_count{quorate_client_state!="connected"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has been disconnected from ZooKeeper for one minute"
      - alert: QuorateLeasesLost
        expr: sum by (job, quorate_lease_kind, quorate_lease_loss_reason) (increase(quorate_lease_losses_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} lost a {{ $labels.quorate_lease_kind }} lease: {{ $labels.quorate_lease_loss_reason }}"
      - alert: QuorateItemsFailed
        expr: max by (job, quorate_queue_path) (quorate_queue_item_count{quorate_queue_item_state="failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.quorate_queue_path }} has dead-lettered items"
