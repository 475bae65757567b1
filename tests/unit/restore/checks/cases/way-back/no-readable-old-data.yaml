hosts:
  all:
    answers:
      way_back.FAULT: the database is damaged
finds:
- host: plan
  severity: warns
  saw: [m1, m2, m3]
