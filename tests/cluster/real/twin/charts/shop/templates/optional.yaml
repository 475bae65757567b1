{{- if .Values.schedule }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: settle}
spec:
  schedule: {{ .Values.schedule | quote }}
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: main, image: "{{ .Values.global.image }}", imagePullPolicy: Never}]
{{- end }}
{{- if .Values.lockdown }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny-all}
spec: {podSelector: {}, policyTypes: [Ingress]}
{{- end }}
{{- if .Values.claim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: uploads}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
{{- end }}
{{- if .Values.worker }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: worker}
data: {QUEUE: bad-queue}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      {{- include "pod" . | indent 6 }}
      containers:
        - name: main
          image: {{ .Values.global.image }}
          imagePullPolicy: Never
          envFrom: [{configMapRef: {name: worker}}]
{{- end }}
