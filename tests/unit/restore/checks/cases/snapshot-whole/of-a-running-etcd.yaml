plan:
  snapshot:
    source: host://m2/opt/etcd.db
    path: /opt/etcd.db
    node: m2
hosts:
  m2:
    answers:
      etcdutl snapshot status /opt/etcd.db -w json: {code: 75, err: "a running etcd uses this file, so it is not a snapshot"}
finds:
- host: m2
  severity: blocks
  do: snapshot save /root/etcd-newest.db
