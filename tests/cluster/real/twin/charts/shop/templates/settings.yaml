{{- $old := lookup "v1" "Secret" .Release.Namespace "login" }}
apiVersion: v1
kind: Secret
metadata: {name: login}
data:
  PASSWORD: {{ .Values.password | b64enc }}
  TOKEN: {{ dig "data" "TOKEN" (randAlphaNum 24 | b64enc) $old }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data:
  url: {{ .Values.url }}
  file: {{ .Values.file }}
