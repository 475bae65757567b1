hosts:
  m2:
    answers:
      neighbours.SERVER: |
        https://10.0.1.100:6443
    manifests:
      vip.yaml:
        copy: kube-scheduler.yaml
        replace: {kube-scheduler: kube-vip}
finds:
- host: plan
  severity: warns
  do: ['https://10.0.1.100:6443', kube-vip]
also: [other-manifests]
