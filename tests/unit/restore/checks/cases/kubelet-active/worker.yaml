hosts:
  w1.internal:
    answers:
      units.STATE: {replace: {State=active: State=failed}}
finds:
- host: w1.internal
  severity: warns
  saw: failed
