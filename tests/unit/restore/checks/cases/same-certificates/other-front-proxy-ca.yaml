hosts:
  m2:
    certificates:
      /front-proxy-ca.crt:
        names: DNS:b
finds:
- host: plan
  severity: warns
  saw: front-proxy-ca.crt
also: [chain]
