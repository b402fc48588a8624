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
      - alert: QuorateScheduleFailing
        expr: max by (job, quorate_schedule_path) (quorate_schedule_consecutive_failures) >= 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The last runs of schedule {{ $labels.quorate_schedule_path }} have failed"
      - alert: QuorateServiceNoInstances
        expr: max by (job, quorate_service_name) (quorate_service_instance_count{quorate_service_instance_state="enabled"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Service {{ $labels.quorate_service_name }} has no enabled instance"
      # The subqueries keep the last value after every exporting process is gone. They aggregate first, so that an old
      # value of a process that has ended never outlasts a newer one.
      - alert: QuorateScheduleOverdue
        # The due time is 0 while the schedule is paused.
        expr: |
          time() - (
            (
              max by (job, quorate_schedule_path) ({__name__=~"quorate_schedule_due_time(_seconds)?"})
              or last_over_time((max by (job, quorate_schedule_path) ({__name__=~"quorate_schedule_due_time(_seconds)?"}))[8d:1m])
            ) > 0
          ) > 300
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A run of schedule {{ $labels.quorate_schedule_path }} is more than five minutes late"
      - alert: QuorateQueueStalled
        expr: |
          (
            max by (job, quorate_queue_path) (quorate_queue_item_waiting)
            or last_over_time((max by (job, quorate_queue_path) (quorate_queue_item_waiting))[1d:1m])
          ) > 0
          unless max by (job, quorate_queue_path) (changes(quorate_queue_item_removed[5m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Queue {{ $labels.quorate_queue_path }} has waiting items, and no job has ended for five minutes"
