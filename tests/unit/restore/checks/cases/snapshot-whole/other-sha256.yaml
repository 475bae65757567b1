plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
    sha256: ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff
finds:
- host: m2
  severity: blocks
