# Kubernetes retries a failed job six times, unless it exits with 124. A killed pod keeps its lock until its session
# expires, so a retry within 20 s also ends with 124. If the job must run again after a kill, replace `--try` with
# `--timeout=30s`. A concurrent job then waits for the lock too, and can run after the first job.
# `--kill-after` is the job's time to stop when the lock is lost.
apiVersion: batch/v1
kind: CronJob
metadata: { name: report }
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      podFailurePolicy: # 124: another job holds the lock, and a retry would repeat its work
        rules: [{ action: FailJob, onExitCodes: { operator: In, values: [124] } }]
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: report
              image: quorate-example
              command:
                - tini # reaps the job's orphans
                - --
                - /repository/node_modules/.bin/quorate
                - lock
                - /locks/report
                - --try
                - --session-timeout=20s
                - --kill-after=2s
                - --
              args: [sh, -c, "echo report with fencing token $QUORATE_FENCING_TOKEN; sleep 15"] # your job
              envFrom: [{ configMapRef: { name: quorate } }]
              resources: { requests: { cpu: 100m, memory: 128Mi } }
