hosts:
  m2:
    answers:
      verify.THERE /api/v1/namespaces/default/secrets/known:
        code: 1
        err: |
          Error from server (NotFound): secrets "known" not found
finds:
- host: m2
  severity: blocks
  saw: 'default/known: Error from server (NotFound): secrets "known" not found'
