hosts:
  all:
    answers:
      verify.UNWELL: |
        unwell default/web-1 (Pending)
        counted 1 8000
finds:
- host: plan
  severity: warns
  saw: default/web-1 (Pending)
