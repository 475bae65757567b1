hosts:
  m2:
    manifests:
      etcd.yaml.bak:
        copy: etcd.yaml
finds:
- host: m2
  severity: blocks
  saw: etcd.yaml.bak
  do: mv
