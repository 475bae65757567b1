hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "--data-dir=/var/lib/etcd\n": |
            --data-dir=/var/lib/etcd
                - --wal-dir=/var/lib/etcd/w
finds:
- host: m2
  severity: blocks
  saw: [--wal-dir, /var/lib/etcd/w, etcd.yaml]
