hosts:
  m2:
    answers:
      distribution.LOOK: |
        pod kube-apiserver
finds:
- host: m2
  severity: blocks
  saw: etcd.yaml
