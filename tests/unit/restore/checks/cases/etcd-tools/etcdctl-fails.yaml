hosts:
  m2:
    answers:
      etcdctl version:
        code: 1
        err: conflicting environment variable
finds:
- host: m2
  severity: blocks
  saw: conflicting environment variable
  do: etcdctl version
