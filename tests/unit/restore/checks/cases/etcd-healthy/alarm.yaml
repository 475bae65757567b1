hosts:
  m2:
    answers:
      etcdctl alarm list -w json:
        sample: etcd-3.5.16-alarm-nospace.json
finds:
- host: m2
  severity: blocks
  saw: [NOSPACE, bdae9bbc11dd390d]
