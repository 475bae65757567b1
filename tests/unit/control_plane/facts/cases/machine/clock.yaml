hosts:
  m2:
    machine: {clock: -40}
problems:
- {id: clock-differs, evidence: behind, severity: risk}
way: nothing
