plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
hosts:
  m2:
    answers:
      snapshot.READ: "size 24608\nmagic edda0ced\nwhole \n"
finds:
- host: m2
  severity: blocks
