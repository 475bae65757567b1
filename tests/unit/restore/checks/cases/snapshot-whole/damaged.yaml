plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
hosts:
  m2:
    answers:
      snapshot.READ:
        replace:
          trailer bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb: trailer bcbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
finds:
- host: m2
  severity: blocks
