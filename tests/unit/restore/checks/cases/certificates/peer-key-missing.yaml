hosts:
  m2:
    certificates:
      etcd/peer.key: |
        missing
finds:
- host: m2
  severity: warns
  saw: peer.key
