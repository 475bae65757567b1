hosts:
  m2:
    answers:
      survey.MACHINE: |
        now +%s
finds:
- host: m2
  severity: warns
  saw: '''+%s'''
also: [services-start]
