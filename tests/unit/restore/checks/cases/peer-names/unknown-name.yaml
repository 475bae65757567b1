plan:
  nodes:
    peer_urls:
    - https://10.0.1.10:2380
    - https://m3.internal:2380
hosts:
  m2:
    answers:
      reach.RESOLVE: |
        m3.internal
finds:
- host: m2
  severity: blocks
  saw: m3.internal
also:
- etcd-manifest
- certificates
- peer-ports
