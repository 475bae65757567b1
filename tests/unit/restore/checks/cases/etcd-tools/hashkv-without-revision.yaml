hosts:
  m2:
    answers:
      etcdctl endpoint hashkv --help: --cluster
finds:
- host: m2
  severity: blocks
  saw: --rev
