# Alerts for the drills of ${cluster}, for the Prometheus operator: rendered by runbook ${version}.
# A timer's metrics come from spec.metrics, and a CronJob's from kube-state-metrics.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: ${name}
  namespace: ${namespace}
spec:
  groups:
    - name: ${name}
      rules:
        # Also fires if there are no metrics at all.
        - alert: EtcdDrillOverdue
          expr: |
            absent(
              runbook_drill_last_success_timestamp_seconds{cluster="${cluster}"} > time() - ${overdue}
              or
              kube_cronjob_status_last_successful_time{namespace="${namespace}", cronjob="${name}"} > time() - ${overdue}
            )
          for: 1h
          labels: {severity: critical, cluster: ${cluster}}
          annotations:
            summary: No recent drill has restored a snapshot. `runbook evidence list STORE` shows all drills.
        - alert: EtcdDrillFailed
          expr: |
            max(runbook_drill_last_run_success{cluster="${cluster}"}) == 0
            or
            max(kube_cronjob_status_last_schedule_time{namespace="${namespace}", cronjob="${name}"})
            > max(kube_cronjob_status_last_successful_time{namespace="${namespace}", cronjob="${name}"})
          # The condition also holds while a drill runs.
          for: ${deadline}s
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: The last drill failed, or missed a target in a CronJob. Its evidence has the reason.
        - alert: EtcdDrillMissedRTO
          expr: |
            max(runbook_drill_rto_seconds{cluster="${cluster}"}) > ${rto}
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: The restore took longer than its target. The evidence has the time of each phase.
        - alert: EtcdDrillMissedRPO
          expr: |
            max(runbook_drill_rpo_seconds{cluster="${cluster}"}) > ${rpo}
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: The data was older than its target. Check the schedule of the snapshots.
