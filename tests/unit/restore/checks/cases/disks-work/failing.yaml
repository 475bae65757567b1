hosts:
  m2:
    answers:
      survey.DISKS: {replace: {"rw\t": "rw\tInput/output error"}}
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
