apiVersion: v1
kind: ConfigMap
metadata: {name: cache}
data: {SIZE: {{ .Values.size }} }
---
apiVersion: v1
kind: Service
metadata: {name: cache}
spec:
  clusterIP: None
  selector: {app: cache}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache}
spec:
  serviceName: cache
  selector:
    matchLabels: {app: cache}
  template:
    metadata:
      labels: {app: cache}
      annotations:
        checksum: {{ .Values.size | sha256sum | quote }}
    spec:
      {{- include "pod" . | indent 6 }}
      containers:
        - name: main
          image: {{ .Values.image | default .Values.global.image }}
          imagePullPolicy: Never
          envFrom: [{configMapRef: {name: cache}}]
