hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --name=m2: --name=cp2
finds:
- host: m2
  severity: blocks
  saw: [--name, cp2, etcd.yaml]
