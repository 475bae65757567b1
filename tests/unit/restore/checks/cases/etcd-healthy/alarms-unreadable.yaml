hosts:
  m2:
    answers:
      etcdctl alarm list -w json:
        code: 1
        err: 'no'
finds:
- host: m2
  severity: blocks
