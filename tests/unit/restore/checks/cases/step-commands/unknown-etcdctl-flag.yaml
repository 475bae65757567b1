hosts:
  m2:
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: unknown flag: --dial-timeout'
      etcdctl member list -w json:
        code: 1
        err: 'Error: unknown flag: --dial-timeout'
finds:
- host: m2
  severity: blocks
  saw: unknown flag
