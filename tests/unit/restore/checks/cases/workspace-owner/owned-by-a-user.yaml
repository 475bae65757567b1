hosts:
  m2:
    answers:
      workspace.LOOK: |
        1000 1000 700 /var/lib/etcd-runbook
        0 0 755 /var/lib
finds:
- host: m2
  severity: blocks
  saw: [/var/lib/etcd-runbook, '1000:1000', '700']
  do: spec.paths.workspace
