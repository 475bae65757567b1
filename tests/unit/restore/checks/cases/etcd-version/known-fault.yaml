hosts:
  all:
    answers:
      etcdctl endpoint status -w json:
        json: {0/Status/version: 3.5.2}
finds:
- host: [m1, m2, m3]
  severity: warns
