hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --data-dir=/var/lib/etcd: --data-dir=/data
finds:
- host: m2
  severity: blocks
  saw: [--data-dir, /data]
