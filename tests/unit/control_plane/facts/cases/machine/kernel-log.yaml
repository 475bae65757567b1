hosts:
  m2:
    machine:
      kernel_log: ['I/O error, dev sda, sector 8', 'I/O error, dev sr0, sector 0']
problems:
- {id: disk-fails, evidence: sda, severity: risk}
way: nothing
