hosts:
  m2:
    manifests:
      kube-scheduler.yaml: 'kind: ['
finds:
- host: m2
  severity: blocks
  saw: [kube-scheduler.yaml, YAML]
