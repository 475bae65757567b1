plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db.part
    node: m2
finds:
- host: m2
  severity: blocks
  saw: .part
