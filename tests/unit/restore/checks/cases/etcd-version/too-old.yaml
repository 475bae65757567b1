hosts:
  all:
    answers:
      etcdctl endpoint status -w json:
        json: {0/Status/version: 3.4.23}
finds:
- host: [m1, m2, m3]
  severity: blocks
  saw: 3.4.23
  do: 3.5.21-0
also: [snapshot-content]
