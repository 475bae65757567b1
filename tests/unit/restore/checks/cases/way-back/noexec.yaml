hosts:
  m2:
    answers:
      workspace.NOEXEC: /var
finds:
- host: m2
  severity: warns
  saw: noexec
  do: spec.paths.workspace
