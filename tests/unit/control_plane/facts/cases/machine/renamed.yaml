hosts:
  m2:
    machine: {hostname: other}
problems:
- {id: hostname-changed, evidence: other, severity: risk}
way: nothing
