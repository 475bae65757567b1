hosts:
  m2:
    answers:
      etcdctl endpoint status -w json --cluster:
        code: 1
        json:
          '2': null
finds:
- host: m2
  severity: blocks
  saw: m3
