hosts:
  m2:
    manifests:
      a:
        copy: kube-apiserver.yaml
finds:
- host: m2
  severity: blocks
  saw: a (kube-apiserver)
