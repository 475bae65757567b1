# The fleet ${fleet}: rendered by runbook ${version}; change the inventory and render again. Needs Kubernetes 1.29.
# The pods can read every Secret of every cluster. Run them only in a cluster that you trust as much.
# No role is bound to this account, and the pods get no token.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ${name}
  namespace: ${namespace}
automountServiceAccountToken: false
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${name}
  namespace: ${namespace}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: etcd-fleet, app.kubernetes.io/instance: ${name}}
  policyTypes: [Ingress, Egress]
  egress:
    # DNS, at any address: a node-local cache is not a pod that a policy could select.
    - ports: [{protocol: UDP, port: 53}, {protocol: TCP, port: 53}]
    # The stores.
    - ports:
        - {protocol: TCP, port: ${ports}}
      to: ${networks}
---
# A changed inventory gets a new name, so the indexes of a running Job keep their clusters.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${config}
  namespace: ${namespace}
  labels: {app.kubernetes.io/name: etcd-fleet, app.kubernetes.io/instance: ${name}}
immutable: true
data:
  fleet.yaml: ${inventory}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: ${name}
  namespace: ${namespace}
  labels: {app.kubernetes.io/name: etcd-fleet, app.kubernetes.io/instance: ${name}}
spec:
  schedule: ${cron}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      completionMode: Indexed
      completions: ${count}
      parallelism: ${parallelism}
      backoffLimitPerIndex: ${retries}
      maxFailedIndexes: ${max_failed}
      activeDeadlineSeconds: ${deadline}
      podFailurePolicy:
        rules:
          # Wrong settings, a bad backup or a missed target: no retry. The other clusters go on.
          - action: FailIndex
            onExitCodes: {operator: In, values: [2, 3, 7]}
          # A silent store is retried. So is a pod that was killed or evicted.
          - action: Count
            onExitCodes: {operator: In, values: [8]}
      template:
        metadata:
          labels: {app.kubernetes.io/name: etcd-fleet, app.kubernetes.io/instance: ${name}}
        spec:
          restartPolicy: Never
          serviceAccountName: ${name}
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: ${verb}
              image: ${image}
              command: [runbook, fleet, ${verb}, /etc/runbook/plan/fleet.yaml, --index, "$(JOB_COMPLETION_INDEX)"]
              envFrom: [{secretRef: {name: ${secret}}}]
              env:
                - {name: HOME, value: /work}
                - {name: TMPDIR, value: /work}
              resources:
                requests: {cpu: ${cpu}, memory: ${memory}, ephemeral-storage: ${disk}}
                limits: {memory: ${memory}, ephemeral-storage: ${disk}}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: plan, mountPath: /etc/runbook/plan, readOnly: true}
                - {name: keys, mountPath: ${keys_path}, readOnly: true}
                - {name: work, mountPath: /work}
          volumes:
            - {name: plan, configMap: {name: ${config}}}
            # 288 is the mode 0440.
            - {name: keys, secret: {secretName: ${keys}, defaultMode: 288}}
            - {name: work, emptyDir: {}}
