hosts:
  m1:
    answers:
      etcd.HASHES:
        json:
          2/HashKV/hash: 8
finds:
- host: m1
  severity: blocks
