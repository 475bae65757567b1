hosts:
  m2:
    answers:
      survey.DISKS: what
finds:
- host: m2
  severity: blocks
  saw: what
also: [disks-work, way-back]
