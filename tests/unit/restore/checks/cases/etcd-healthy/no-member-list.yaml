hosts:
  m2:
    answers:
      etcdctl member list -w json:
        code: 1
        err: deadline exceeded
finds:
- host: m2
  severity: blocks
  saw: deadline exceeded
