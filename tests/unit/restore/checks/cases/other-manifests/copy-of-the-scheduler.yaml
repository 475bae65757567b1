hosts:
  m2:
    manifests:
      kube-scheduler.yaml~: {copy: kube-scheduler.yaml}
finds:
- host: m2
  severity: blocks
  saw: kube-scheduler.yaml~
