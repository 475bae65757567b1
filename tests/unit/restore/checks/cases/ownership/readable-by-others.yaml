hosts:
  m2:
    answers:
      ownership.LOOK: |
        owner 0 0 755
        member 0 0 700
finds:
- host: m2
  severity: warns
  saw: [/var/lib/etcd, '755']
  do: chmod 700
