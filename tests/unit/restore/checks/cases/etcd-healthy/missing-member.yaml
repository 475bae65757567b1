hosts:
  m2:
    answers:
      etcdctl member list -w json:
        json:
          members/2: null
finds:
- host: m2
  severity: blocks
