# Drills of ${cluster}: rendered by runbook ${version}; change the plan and render again.
# The pod decrypts every Secret of ${cluster}. Run it only in a cluster that you trust as much.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${name}
  namespace: ${namespace}
data:
  drill.yaml: ${plan}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: ${name}
  namespace: ${namespace}
  labels: {app.kubernetes.io/name: etcd-drill, app.kubernetes.io/instance: ${cluster}}
spec:
  schedule: ${cron}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: ${deadline}
      backoffLimit: 3
      # A bad plan, a bad backup or a missed target is not retried. A silent store (exit code 8) is.
      podFailurePolicy:
        rules:
          - action: FailJob
            onExitCodes: {operator: In, values: [2, 3, 7]}
            onPodConditions: []
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: drill
              image: ${image}
              command: [runbook, drill, /etc/runbook/plan/drill.yaml]
              envFrom: [{secretRef: {name: ${secret}}}]
              env:
                - {name: HOME, value: /work}
                - {name: TMPDIR, value: /work}
              resources:
                requests: {cpu: 500m, memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: plan, mountPath: /etc/runbook/plan, readOnly: true}
                - {name: keys, mountPath: /etc/runbook/keys, readOnly: true}
                - {name: work, mountPath: /work}
          volumes:
            - {name: plan, configMap: {name: ${name}}}
            # 288 is the mode 0440.
            - {name: keys, secret: {secretName: ${keys}, defaultMode: 288}}
            - {name: work, emptyDir: {}}
