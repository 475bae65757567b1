hosts:
  m2:
    answers:
      etcdctl member list -w json:
        json:
          members/0/isLearner: true
finds:
- host: m2
  severity: blocks
  saw: m1
