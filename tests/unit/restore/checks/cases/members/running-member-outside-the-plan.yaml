hosts:
  all:
    answers:
      etcdctl member list -w json:
        json:
          members/3:
            ID: 99
            name: m4
            peerURLs: [https://10.0.1.13:2380]
            clientURLs: [https://10.0.1.13:2379]
      etcdctl endpoint status --cluster -w json:
        json:
          '3':
            Endpoint: https://m4:2379
            Status:
              header: {cluster_id: 9955682321753505549, member_id: 99, revision: 4711, raft_term: 2}
              version: 3.5.24
              dbSize: 24576
              leader: 15502480814028396380
              raftIndex: 8
              raftTerm: 2
finds:
- host: plan
  severity: blocks
  saw: [m4, 'https://10.0.1.13:2380']
  do: spec.nodes
