hosts:
  m2:
    answers:
      etcdutl snapshot restore --help:
        code: 1
        err: 'etcdutl: exec format error'
finds:
- host: m2
  severity: blocks
  saw: exec format error
