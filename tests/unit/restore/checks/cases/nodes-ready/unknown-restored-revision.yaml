hosts:
  all:
    answers:
      cat -- /var/lib/etcd-runbook/prod-20260409t140000z-0a1b/snapshot.json:
        code: 1
        err: No such file or directory
finds:
- host: plan
  severity: blocks
  saw: m2
also: [serves-restored-data]
