hosts:
  m2:
    answers:
      survey.DISKS:
        replace:
          '2000000': '220000'
finds:
- host: m2
  severity: warns
  saw: [445 MiB, 347 MiB]
