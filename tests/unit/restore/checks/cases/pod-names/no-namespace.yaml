hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "  namespace: kube-system\n": ''
finds:
- host: m2
  severity: blocks
  saw: default
