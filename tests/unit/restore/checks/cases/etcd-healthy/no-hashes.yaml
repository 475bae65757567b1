hosts:
  m1:
    answers:
      etcd.HASHES:
        code: 3
        err: tells no revision
finds:
- host: m1
  severity: blocks
