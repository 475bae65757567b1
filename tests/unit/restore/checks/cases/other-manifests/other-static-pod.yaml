hosts:
  m2:
    manifests:
      vip.yaml:
        copy: kube-scheduler.yaml
        replace: {kube-scheduler: kube-vip}
finds:
- host: m2
  severity: warns
  saw: [vip.yaml, kube-vip]
