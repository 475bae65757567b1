plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
hosts:
  m2:
    answers:
      etcdutl snapshot status /opt/etcd.db -w json: '{"hash":1,"revision":51,"totalKey":0,"totalSize":1}'
finds:
- host: m2
  severity: blocks
