hosts:
  m2:
    manifests:
      kube-scheduler.yaml:
        copy: kube-controller-manager.yaml
finds:
- host: m2
  severity: blocks
  saw: kube-c
