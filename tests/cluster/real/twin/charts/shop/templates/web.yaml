apiVersion: v1
kind: ServiceAccount
metadata: {name: web}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: {{ .Values.selector }} }
  ports: [{port: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  {{- if hasKey .Values "replicas" }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
      {{- if .Values.checksum }}
      annotations:
        checksum: {{ list .Values.url .Values.file .Values.password | toJson | sha256sum | quote }}
      {{- end }}
    spec:
      {{- include "pod" . | indent 6 }}
      serviceAccountName: web
      volumes: [{name: settings, configMap: {name: settings}}]
      containers:
        - name: main
          image: {{ .Values.image | default .Values.global.image }}
          imagePullPolicy: Never
          envFrom: [{secretRef: {name: login}}]
          env:
            - {name: MODE, value: {{ .Values.mode }} }
            - {name: URL, valueFrom: {configMapKeyRef: {name: settings, key: url}}}
          volumeMounts: [{name: settings, mountPath: /etc/settings, subPath: file}]
          {{- if .Values.probe }}
          readinessProbe: {tcpSocket: {port: 81}}
          {{- end }}
