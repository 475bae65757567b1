hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "    name: etcd\n    resources": "    name: etcd-container\n    resources"
finds:
- host: m2
  severity: blocks
  saw: etcd-container
