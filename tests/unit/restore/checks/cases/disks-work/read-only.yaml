hosts:
  m2:
    answers:
      survey.DISKS: {replace: {rw: ro}}
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
