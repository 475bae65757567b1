hosts:
  m2:
    certificates:
      etcd/ca.crt:
        names: DNS:b
finds:
- host: plan
  severity: blocks
  saw: CA
also:
- chain
