hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          --initial-cluster=: --initial-cluster=m4=https://10.0.1.13:2380,
    answers:
      peers.ASK: |
        https://10.0.1.13:2379 [{"Endpoint": "https://m4:2379", "Status": {"header": {"cluster_id": 9955682321753505549, "member_id": 99, "revision": 4711, "raft_term": 2}, "version": "3.5.24", "dbSize": 24576, "leader": 15502480814028396380, "raftIndex": 8, "raftTerm": 2}}]
finds:
- host: plan
  severity: blocks
  saw: [m4, 'https://10.0.1.13:2380', etcd.yaml, m2]
  do: spec.nodes
