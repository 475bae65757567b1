hosts:
  m2:
    machine: {memory_available: 30000000}
problems:
- {id: memory-low, evidence: 29 MiB, severity: risk}
way: nothing
