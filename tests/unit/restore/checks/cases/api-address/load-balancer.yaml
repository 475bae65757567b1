hosts:
  m2:
    answers:
      neighbours.SERVER: |
        https://api.internal:6443
finds:
- host: plan
  severity: warns
  saw: [m2, 'https://api.internal:6443']
  do: 'https://api.internal:6443'
