hosts:
  all:
    answers:
      etcdctl endpoint status -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      etcdctl member list -w json:
        code: 1
        err: 'Error: context deadline exceeded'
finds:
- host: plan
  severity: warns
  saw: '1000000051'
