plan:
  cluster:
    bump_may_grow: true
hosts:
  all:
    answers:
      etcdctl endpoint status -w json: {replace: {'4711': '2000004711'}}
finds:
- host: plan
  severity: warns
  saw: '3000000000'
