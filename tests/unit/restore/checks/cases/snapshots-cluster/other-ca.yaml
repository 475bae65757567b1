plan:
  snapshot:
    fingerprints:
    - - etcd/ca.crt
      - '0000000000000000000000000000000000000000000000000000000000000000'
finds:
- host: plan
  severity: warns
  saw: /etc/kubernetes/pki/etcd/ca.crt (m1, m2, m3)
  do: CA
