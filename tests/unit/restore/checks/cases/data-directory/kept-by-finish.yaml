hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        directory 1
        member 1
        hidden .prod-20260401t000000z-ffff.old
        kept .prod-20260401t000000z-ffff.old
finds:
- host: m2
  severity: warns
  saw: prod-20260401t000000z-ffff
  do: --discard-kept
