plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
    allow_missing_trailer: true
hosts:
  m2:
    answers:
      snapshot.READ: |
        size 24576
        magic edda0ced
        whole aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
finds:
- host: m2
  severity: warns
