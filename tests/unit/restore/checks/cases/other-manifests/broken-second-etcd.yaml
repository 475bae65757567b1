hosts:
  m2:
    manifests:
      etcd.old: |-
        kind: Pod
        etcd: [
finds:
- host: m2
  severity: blocks
  saw: etcd.old
