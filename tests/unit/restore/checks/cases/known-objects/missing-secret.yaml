plan:
  verify:
    secrets:
    - default/known
    - default/none
    rbac: []
finds:
- host: plan
  severity: blocks
  saw: default/none
  do: spec.verify
