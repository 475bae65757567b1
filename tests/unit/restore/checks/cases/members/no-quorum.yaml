hosts:
  all:
    answers:
      etcdctl member list -w json:
        code: 1
        err: 'Error: context deadline exceeded'
      etcdctl endpoint status --cluster -w json:
        code: 1
        err: 'Error: context deadline exceeded'
finds:
- host: plan
  severity: warns
