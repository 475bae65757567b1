# Alerts, for a cluster with the Prometheus operator.
# etcd snapshots of ${cluster}: rendered by runbook ${version} from ${file}; change the plan and render again.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: ${name}
  namespace: ${namespace}
  # Prometheus may select rules by a label that is missing here (its chart: release: NAME):
  #   kubectl get prometheus -A -o jsonpath='{.items[*].spec.ruleSelector}'
  labels:
    app.kubernetes.io/name: etcd-backup
    app.kubernetes.io/instance: ${cluster}
    app.kubernetes.io/managed-by: runbook
spec:
  groups:
    # Source: the metrics that `snapshot save` and `follow` write for node_exporter's textfile collector (spec.metrics),
    # on the machine with the systemd timer. Silent if there are none.
    - name: etcd-backup-timer
      rules:
        # The newest stored snapshot, or the newest verified one, is older than two intervals.
        - alert: EtcdSnapshotStale
          expr: |
            time() - max by (cluster) (runbook_snapshot_last_success_timestamp_seconds{cluster="${cluster}"}) > ${stale}
            or
            time() - max by (cluster) (runbook_snapshot_verified_timestamp_seconds{cluster="${cluster}"}) > ${stale}
          for: 300s
          labels: {severity: critical, cluster: ${cluster}}
          annotations:
            summary: |-
              No fresh verified etcd snapshot of ${cluster} for two intervals (${two_intervals})
            description: |
              The newest snapshot is {{ $value | humanizeDuration }} old. Later changes are in no snapshot.
              Type next:
                systemctl status ${unit}.timer ${unit}.service
                journalctl -u ${unit}.service
                runbook snapshot list ${plan_file}
                runbook snapshot save ${plan_file}
        - alert: EtcdSnapshotFailed
          expr: |
            runbook_snapshot_last_run_success{cluster="${cluster}"} == 0
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              The last etcd snapshot of ${cluster} failed
            description: |
              Older snapshots are still there. The end of the log says why it failed and what to do.
              Type next:
                journalctl -u ${unit}.service
                runbook snapshot save ${plan_file}
        - alert: EtcdSnapshotSuspect
          expr: |
            runbook_snapshot_suspect{cluster="${cluster}"} == 1
          labels: {severity: critical, cluster: ${cluster}}
          annotations:
            summary: |-
              The last etcd snapshot of ${cluster} is of an empty or foreign cluster
            description: |
              The cluster may have lost its data. The good snapshots are kept, and ?latest still selects the newest of them. Save with --new-cluster only if the cluster was replaced on purpose.
              Type next:
                runbook snapshot list ${plan_file}
                runbook triage --host HOST
        - alert: EtcdSnapshotMembersDiffer
          expr: |
            runbook_snapshot_members_differ{cluster="${cluster}"} == 1
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              The etcd members of ${cluster} seem to have different data
            description: |
              Their revisions differ, or one has given a damaged snapshot. No old snapshot is removed until they agree, so the store grows.
              Type next:
                journalctl -u ${unit}.service
                runbook triage --deep --host HOST
        # Compared with the maximum of three intervals, which certainly includes the previous snapshot.
        - alert: EtcdSnapshotShrunk
          expr: |
            runbook_snapshot_size_bytes{cluster="${cluster}"}
            <= 0.5 * max_over_time(runbook_snapshot_size_bytes{cluster="${cluster}"}[${window}])
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              The etcd snapshot of ${cluster} is at most half as large as before
            description: |
              The newest snapshot has {{ $value | humanize1024 }}B. Either etcd was defragmented, or many objects were deleted, or another cluster's etcd is being saved. Compare revisions and sizes, and do not prune until the reason is clear.
              Type next:
                runbook snapshot list ${plan_file}
        # Deletions do not shrink etcd's file, so its size does not show them.
        - alert: EtcdSnapshotObjectsLost
          expr: |
            runbook_snapshot_objects{cluster="${cluster}"}
            <= 0.5 * max_over_time(runbook_snapshot_objects{cluster="${cluster}"}[${window}])
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              The etcd snapshot of ${cluster} has at most half as many objects as before
            description: |
              It has {{ $value }} objects. If the deletion was not meant, bring them back before the older snapshots are pruned.
              Type next:
                runbook snapshot list ${plan_file}
                runbook triage --host HOST
        # A live follower knows best what the store can restore. Otherwise the later of its log and the last save counts.
        - alert: EtcdRestoreWouldLoseWrites
          expr: |
            time() - max by (cluster) (
              (
                runbook_follow_restorable_timestamp_seconds{cluster="${cluster}"}
                and time() - runbook_follow_shipped_timestamp_seconds{cluster="${cluster}"} <= ${log_stale}
              )
              or runbook_follow_shipped_timestamp_seconds{cluster="${cluster}"}
              > runbook_snapshot_restorable_timestamp_seconds{cluster="${cluster}"}
              or runbook_snapshot_restorable_timestamp_seconds{cluster="${cluster}"}
              or runbook_follow_shipped_timestamp_seconds{cluster="${cluster}"}
            ) > ${most_lost}
          # Longer than between two of the follower's looks, so that one failed read raises no alert.
          for: 420s
          labels: {severity: critical, cluster: ${cluster}}
          annotations:
            summary: |-
              A restore of ${cluster} would lose more writes than its backup plan intends
            description: |
              The store lacks the writes of the last {{ $value | humanizeDuration }}. If that is decades, ?latest finds nothing that it can restore.
              Type next:
                runbook snapshot list ${plan_file}
                journalctl -u ${unit}.service
                journalctl -u runbook-follow-${cluster}.service
                runbook snapshot save ${plan_file}
        # A dead follower leaves its last metrics behind, and one that never worked has none.
        - alert: EtcdLogShippingStopped
          expr: |
            time() - max by (cluster) (runbook_follow_shipped_timestamp_seconds{cluster="${cluster}"}) > ${log_stale}
            or (max by (cluster) (runbook_snapshot_last_run_success{cluster="${followed}"}) unless on (cluster) runbook_follow_shipped_timestamp_seconds{cluster="${cluster}"})
          for: 600s
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              The etcd log of ${cluster} is not being shipped
            description: |
              A restore would lose the writes since the log or the last snapshot ended. If you have given up log shipping, remove spec.follow and the file runbook_follow_${cluster}.prom, and apply the rules again.
              Type next:
                systemctl status runbook-follow-${cluster}.service
                journalctl -u runbook-follow-${cluster}.service
        - alert: EtcdBackupPlanInvalid
          expr: |
            runbook_follow_plan_invalid{cluster="${cluster}"} == 1
          for: 600s
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              The changed backup plan of ${cluster} is unusable
            description: |
              Log shipping goes on with the previous plan, prunes nothing, and would not survive a restart.
              Type next:
                runbook validate ${plan_file}
                journalctl -u runbook-follow-${cluster}.service
        - alert: EtcdBackupPruningBlocked
          expr: |
            max by (cluster) (runbook_snapshot_prune_blocked{cluster="${cluster}"}) == 1
            or
            max by (cluster) (runbook_follow_prune_blocked{cluster="${cluster}"}) == 1
          for: 2h
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              Old etcd snapshots of ${cluster} are not being removed
            description: |
              The store has a hold or refuses deletions, a clock is wrong, or the plan is invalid. Backups stop once the store is full.
              Type next:
                runbook snapshot prune ${plan_file} --dry-run
                journalctl -u ${unit}.service
                journalctl -u runbook-follow-${cluster}.service
        # Two runs must see it, so that a reboot raises no alert.
        - alert: EtcdBackupMembersMissing
          expr: |
            runbook_snapshot_members_unusable{cluster="${cluster}"} + runbook_snapshot_members_unplanned{cluster="${cluster}"} > 0
          for: ${first_run}
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              Backups of ${cluster} do not reach all etcd members
            description: |
              Members that cannot give a snapshot, or that spec.nodes lacks: {{ $value }}. Backups stop if the others fail too.
              Type next:
                journalctl -u ${unit}.service
                runbook triage --host HOST
    # Source: kube-state-metrics, because the CronJob has no textfile collector. Silent if there is no such CronJob.
    - name: etcd-backup-cronjob
      rules:
        - alert: EtcdSnapshotJobStale
          expr: |
            time() - max(kube_cronjob_status_last_successful_time{namespace="${namespace}", cronjob="${name}"}) > ${stale}
          for: 300s
          labels: {severity: critical, cluster: ${cluster}}
          annotations:
            summary: |-
              The CronJob that saves etcd of ${cluster} has not succeeded for two intervals (${two_intervals})
            description: |
              The last success was {{ $value | humanizeDuration }} ago. The newest snapshot known to be intact is just as old.
              Type next:
                kubectl -n ${namespace} describe cronjob ${name}
                kubectl -n ${namespace} get jobs,pods -l app.kubernetes.io/name=etcd-backup,app.kubernetes.io/instance=${cluster}
                kubectl -n ${namespace} create job --from=cronjob/${name} ${name}-now
        # Only for a job that gave up after its second attempt and started after the last success. The controller
        # names each job after its scheduled minute.
        - alert: EtcdSnapshotJobFailed
          expr: |
            max(
              kube_job_status_start_time{namespace="${namespace}", job_name=~"${name}-[0-9]+"}
              and on (namespace, job_name)
              kube_job_failed{namespace="${namespace}", job_name=~"${name}-[0-9]+", condition="true"} == 1
            )
            > (max(kube_cronjob_status_last_successful_time{namespace="${namespace}", cronjob="${name}"}) or vector(0))
          labels: {severity: warning, cluster: ${cluster}}
          annotations:
            summary: |-
              A job that saves etcd of ${cluster} has failed
            description: |
              The name of the failed container is the failed step: save, leader, hand-over, status, verify or push. push also fails after storing a snapshot of an empty or foreign cluster, or one whose Leases have stopped.
              Type next:
                kubectl -n ${namespace} get pods -l app.kubernetes.io/name=etcd-backup,app.kubernetes.io/instance=${cluster}
                kubectl -n ${namespace} describe pod POD
                kubectl -n ${namespace} logs POD -c STEP
    # Both sources are missing, so the rules above have nothing to judge.
    - name: etcd-backup-any
      rules:
        - alert: EtcdSnapshotUnknown
          expr: |
            absent(runbook_snapshot_last_success_timestamp_seconds{cluster="${cluster}"})
            and on ()
            absent(kube_cronjob_status_last_successful_time{namespace="${namespace}", cronjob="${name}"})
          # One interval and one run, so that a new schedule has time for its first snapshot.
          for: ${first_run}
          labels: {severity: critical, cluster: ${cluster}}
          annotations:
            summary: |-
              No etcd snapshot of ${cluster} is known
            description: |
              Neither node_exporter nor kube-state-metrics reports a snapshot. Either the schedule was never set up, or it never succeeded, or Prometheus does not scrape its metrics (spec.metrics must be node_exporter's --collector.textfile.directory).
              Type next:
                runbook snapshot list ${plan_file}
                systemctl list-timers ${unit}.timer
                kubectl -n ${namespace} get cronjob ${name}
