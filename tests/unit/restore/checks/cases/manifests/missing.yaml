hosts:
  m2:
    manifests:
      kube-scheduler.yaml: null
finds:
- host: m2
  severity: blocks
  saw: kube-scheduler.yaml
