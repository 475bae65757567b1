hosts:
  m2:
    answers:
      etcdctl member list -w json:
        json:
          header/cluster_id: 7
finds:
- host: m2
  severity: blocks
