hosts: {}
finds:
- host: plan
  severity: warns
  do: runbook undelete
