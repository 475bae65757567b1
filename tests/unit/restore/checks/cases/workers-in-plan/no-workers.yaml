plan: {workers: []}
finds:
- host: plan
  severity: warns
  saw: w1
