hosts:
  m2:
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: conflicting environment variable ETCDCTL_CERT is shadowed by corresponding flag'
      etcdctl member list -w json:
        code: 1
        err: 'Error: conflicting environment variable ETCDCTL_CERT is shadowed by corresponding flag'
finds:
- host: m2
  severity: blocks
  saw: conflicting environment variable
