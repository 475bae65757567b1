hosts:
  m2:
    answers:
      workspace.LOOK: |
        0 0 700 /var/lib/etcd-runbook
        0 50 775 /var/lib
        0 0 755 /
finds:
- host: m2
  severity: blocks
  saw: [/var/lib, '0:50', '775']
  do: spec.paths.workspace
