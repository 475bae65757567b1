hosts:
  m2:
    answers:
      etcdctl member list -w json:
        json:
          members/0/ID: 9
finds:
- host: m2
  severity: blocks
