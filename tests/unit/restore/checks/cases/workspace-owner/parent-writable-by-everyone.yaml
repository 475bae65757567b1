hosts:
  m2:
    answers:
      workspace.LOOK: |
        0 0 1777 /var/lib
        0 0 755 /
finds:
- host: m2
  severity: blocks
  saw: [/var/lib, '0:0', '1777']
  do: spec.paths.workspace
