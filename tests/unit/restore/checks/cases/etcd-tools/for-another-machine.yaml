hosts:
  m2:
    answers:
      etcdutl snapshot restore --help:
        code: 126
        err: 'sh: etcdutl: Exec format error'
finds:
- host: m2
  severity: blocks
  saw: Exec format error
