hosts:
  m2:
    answers:
      mounts.LOOK: |
        path /var/lib/etcd
        directory 1
        member 1
        hidden .prod-20260401t000000z-ffff.old
        hidden .cache
finds:
- host: m2
  severity: warns
  saw: prod-20260401t000000z-ffff
  do: runbook finish prod-20260401t000000z-ffff
