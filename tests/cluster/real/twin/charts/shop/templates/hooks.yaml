apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: {{ .Values.hook.deletePolicy }}
spec:
  template:
    spec:
      {{- include "pod" . | indent 6 }}
      restartPolicy: Never
      containers:
        - {name: main, image: "{{ .Values.hook.image }}", imagePullPolicy: Never, args: [--version]}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: notice
  annotations:
    helm.sh/hook: post-upgrade,pre-delete
    helm.sh/hook-delete-policy: hook-succeeded
data: {url: {{ .Values.url }} }
