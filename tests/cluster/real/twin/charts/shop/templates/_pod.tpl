{{- define "pod" }}
tolerations: [{operator: Exists}]
terminationGracePeriodSeconds: 1
automountServiceAccountToken: false
enableServiceLinks: false
{{- end }}
