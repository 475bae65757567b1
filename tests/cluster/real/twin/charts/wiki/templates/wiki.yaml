apiVersion: v1
kind: Secret
metadata: {name: wiki}
data: {edition: {{ .Values.edition | b64enc }} }
---
apiVersion: v1
kind: ConfigMap
metadata: {name: wiki-{{ .Values.edition }} }
data: {edition: {{ .Values.edition }} }
