hosts:
  m1:
    answers:
      etcd.HASHES:
        json:
          '2': null
finds:
- host: m1
  severity: blocks
