plan:
  nodes:
    paths:
      wal_dir: /var/lib/etcd-wal
finds:
- host: [m1, m2, m3]
  severity: blocks
  saw: [--wal-dir, etcd.yaml]
