# etcd snapshots of ${cluster}: rendered by runbook ${version} from ${file}; change the plan and render again.
#   runbook snapshot schedule ${file_word} | kubectl apply -f -
#   kubectl -n ${namespace} create job --from=cronjob/${name} ${name}-now    # to try it now
# The pods use the host's network and files. If the namespace ${namespace} has the label
# pod-security.kubernetes.io/enforce, its value must be privileged (kube-system has no such label by default).
# The Secret ${secret} holds the store's credentials as environment variables, AWS_ACCESS_KEY_ID=… and so on:
#   kubectl -n ${namespace} create secret generic ${secret} --from-env-file=FILE
# The Secret ${signing_secret} holds the key that signs the snapshots. Create it once:
#   ${create_signing_secret}
# No credentials for ${open_store} (spec.schedule.secret): the nodes themselves must be allowed to write to this store.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${name}
  namespace: ${namespace}
  labels:
    app.kubernetes.io/name: etcd-backup
    app.kubernetes.io/instance: ${cluster}
    app.kubernetes.io/managed-by: runbook
data:
  backup.yaml: |
    ${plan}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: ${name}
  namespace: ${namespace}
  labels:
    app.kubernetes.io/name: etcd-backup
    app.kubernetes.io/instance: ${cluster}
    app.kubernetes.io/managed-by: runbook
spec:
  # The longest time between two runs is ${longest}.
  schedule: ${cron}
  # Without this, Kubernetes uses the controller manager's time zone, which may have daylight saving time.
  timeZone: Etc/UTC
  # A run does not start while the previous one is still working.
  concurrencyPolicy: Forbid
  # A run that could not start in time, for example because the control plane was down, is made up for within this
  # time. Without a deadline, the controller gives up for good after 100 missed runs.
  startingDeadlineSeconds: ${starting_deadline}
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 3
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-backup
        app.kubernetes.io/instance: ${cluster}
        app.kubernetes.io/managed-by: runbook
    spec:
      # For the whole run, including its second attempt. After that it is stopped and counts as failed.
      activeDeadlineSeconds: ${deadline}
      # The second attempt is a new pod with an empty directory, perhaps on another node with a healthier etcd.
      backoffLimit: 1
      # Long enough to read the logs of a failure after a weekend.
      ttlSecondsAfterFinished: ${kept}
      template:
        metadata:
          labels:
            app.kubernetes.io/name: etcd-backup
            app.kubernetes.io/instance: ${cluster}
            app.kubernetes.io/managed-by: runbook
        spec:
          # Only these nodes have etcd and its certificates.
          nodeSelector: {node-role.kubernetes.io/control-plane: ""}
          tolerations:
            - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
          # etcd listens on the node's own addresses.
          hostNetwork: true
          # The node's own resolver: reaching the store must not depend on the cluster's DNS.
          dnsPolicy: Default
          # The job tries again with a new pod, so the logs of the failed one are kept.
          restartPolicy: Never
          imagePullSecrets: [{name: ${pull_secret}}]
          # For a workload identity, which brings a token of its own.
          serviceAccountName: ${service_account}
          # Nothing here uses the API server.
          automountServiceAccountToken: false
          enableServiceLinks: false
          # For every container without its own setting: not root. Through fsGroup, this group owns the working
          # directory and every file written there.
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          initContainers:
            # 1. Save, with the etcdctl from the image that this cluster's etcd runs.
            - name: save
              image: ${etcd_image}
              imagePullPolicy: IfNotPresent
              command:
                - etcdctl
                - ${client_flags}
                - snapshot
                - save
                - /work/snapshot.db
              # The node's own address, where etcd listens. If the kubelet uses another address than etcd, write
              # 127.0.0.1 (with IPv6, [::1]) into --endpoints instead: kubeadm's etcd listens there too.
              env: [{name: ${host_ip}, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
              resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
              # Root, because etcd's key belongs to root and has mode 0600. Without capabilities, root can read its
              # own files and nothing else.
              securityContext:
                runAsNonRoot: false
                runAsUser: 0
                runAsGroup: 0
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: work, mountPath: /work}
                - {name: etcd-ca, mountPath: ${etcd_ca}, readOnly: true}
                - {name: etcd-cert, mountPath: ${etcd_cert}, readOnly: true}
                - {name: etcd-key, mountPath: ${etcd_key}, readOnly: true}
            # 2. A member that has lost its peers still gives a snapshot, of frozen data. This read needs a leader.
            - name: leader
              image: ${etcd_image}
              imagePullPolicy: IfNotPresent
              command:
                - etcdctl
                - ${client_flags}
                - get
                - health
                - --consistency=l
                - --keys-only
                - --command-timeout=20s
              env: [{name: ${host_ip}, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
              resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
              securityContext:
                runAsNonRoot: false
                runAsUser: 0
                runAsGroup: 0
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: etcd-ca, mountPath: ${etcd_ca}, readOnly: true}
                - {name: etcd-cert, mountPath: ${etcd_cert}, readOnly: true}
                - {name: etcd-key, mountPath: ${etcd_key}, readOnly: true}
            # 3. etcdctl writes the file with mode 0600. Now its group may read it, so no later container needs root.
            - name: hand-over
              image: ${image}
              imagePullPolicy: IfNotPresent
              command: [chmod, "0640", /work/snapshot.db]
              resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
              securityContext:
                runAsNonRoot: false
                runAsUser: 0
                runAsGroup: 0
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: work, mountPath: /work}
            # 4. Verify that etcd's own tool can read it. The log shows revision, keys and size.
            - name: status
              image: ${etcd_image}
              imagePullPolicy: IfNotPresent
              command:
                # Images of etcd before 3.6 come without etcdutl.
                - ${old_tool}
                - ${new_tool}
                - snapshot
                - status
                - /work/snapshot.db
                - --write-out=json
              resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: work, mountPath: /work}
            # 5. Verify the checksum at the end of the file. etcdctl and etcdutl check it only when they restore.
            - name: verify
              image: ${image}
              imagePullPolicy: IfNotPresent
              command: [runbook, snapshot, verify, /work/snapshot.db]
              env:
                - {name: HOME, value: /work}
                - {name: TMPDIR, value: /work}
              resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: work, mountPath: /work}
          containers:
            # 6. Store it outside the cluster: hashed, compressed and encrypted in one pass. Then delete old snapshots
            # according to spec.keep, but never the newest verified one.
            - name: push
              image: ${image}
              imagePullPolicy: IfNotPresent
              command: [sh, -euc]
              args:
                - |
                  code=0
                  stored=$(
                    runbook snapshot push /work/snapshot.db /etc/runbook/backup.yaml --member "$NODE" --etcd "$ETCD"${pki}
                  ) || code=$?
                  # If no good snapshot was stored, push prints no result. The job then ends here and deletes nothing.
                  [ -n "$stored" ] || exit "$code"
                  echo "$stored"
                  runbook snapshot prune /etc/runbook/backup.yaml --yes
                  # A snapshot that lacks its encryption or signature still fails the job.
                  [ "$code" = 0 ] || exit "$code"
              # The sidecar of the snapshot names its origin: node, etcd version, and the fingerprint of the CA below.
              env:
                - {name: HOME, value: /work}
                - {name: TMPDIR, value: /work}
                - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
                - {name: ETCD, value: ${etcd_version}}
                # The pod writes no metrics, so only a failed job can report an empty, foreign or frozen cluster.
                - {name: RUNBOOK_FAIL_IF_SUSPECT, value: "1"}
              envFrom: [{secretRef: {name: ${secret}}}]
              resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: work, mountPath: /work}
                - {name: plan, mountPath: /etc/runbook, readOnly: true}
                - {name: signing-key, mountPath: ${signing_directory}, readOnly: true}
                - {name: etcd-ca, mountPath: ${pushed_ca}, readOnly: true}
                - {name: store, mountPath: ${directory}}
          volumes:
            # Holds the snapshot unencrypted, on the same disk as etcd's own data, and is deleted with the pod. It is
            # not in memory (medium: Memory), because it would take gigabytes from the control plane. 8 GiB is the
            # largest quota that etcd recommends.
            - {name: work, emptyDir: {sizeLimit: 9Gi}}
            - {name: plan, configMap: {name: ${name}}}
            # Optional, so that a missing key costs no backup: the job then stores the snapshot unsigned, and fails.
            # The mode is 0440 in decimal, which every YAML parser reads in the same way.
            - {name: signing-key, secret: {secretName: ${signing_secret}, optional: true, defaultMode: 288}}
            # Three files, not their directory, which also has the key of etcd's CA.
            - {name: etcd-ca, hostPath: {path: ${etcd_ca}, type: File}}
            - {name: etcd-cert, hostPath: {path: ${etcd_cert}, type: File}}
            - {name: etcd-key, hostPath: {path: ${etcd_key}, type: File}}
            # Must be a mount from outside the node, at the same path on every node, and writable for the user 65532.
            # If it is missing, the job fails: creating it would put the snapshots on the node's own disk.
            - {name: store, hostPath: {path: ${directory}, type: Directory}}
