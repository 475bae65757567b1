hosts:
  m2:
    certificates:
      pki/ca.crt:
        names: DNS:b
finds:
- host: plan
  severity: blocks
  saw: [ca.crt, m1]
also:
- chain
