hosts:
  m2:
    answers:
      etcdctl member list -w json:
        json:
          header/member_id: 15502480814028396380
finds:
- host: m2
  severity: blocks
  saw: [m1, m2]
