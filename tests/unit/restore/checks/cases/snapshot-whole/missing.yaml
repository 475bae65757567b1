plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
hosts:
  m2:
    answers:
      snapshot.READ:
        code: 3
        err: there is no such file
finds:
- host: m2
  severity: blocks
  saw: no such file
  do: ls -la /opt
