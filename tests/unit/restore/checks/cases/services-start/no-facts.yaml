hosts:
  m2:
    answers:
      units.STATE: {code: 3, err: Failed to connect to bus}
finds:
- host: m2
  severity: warns
  saw: connect to bus
also: [kubelet-active]
