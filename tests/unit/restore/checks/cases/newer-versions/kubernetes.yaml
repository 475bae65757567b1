hosts:
  all:
    manifests:
      kube-apiserver.yaml: {replace: {"kube-apiserver:v1.30.14": "kube-apiserver:v1.99.0"}}
finds:
- host: plan
  severity: warns
  saw: '1.99'
