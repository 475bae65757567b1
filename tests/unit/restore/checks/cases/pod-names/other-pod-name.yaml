hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          "  name: kube-apiserver\n  namespace": "  name: api\n  namespace"
finds:
- host: m2
  severity: blocks
  saw: api
