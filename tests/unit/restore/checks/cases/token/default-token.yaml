plan:
  cluster:
    token: etcd-cluster
finds:
- host: [m1, m2, m3]
  severity: blocks
  do: spec.cluster.token
