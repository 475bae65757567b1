hosts:
  m2:
    machine:
      swap_at_boot: [/swapfile none swap]
problems:
- {id: swap-at-boot, evidence: /swapfile, severity: risk}
way: nothing
