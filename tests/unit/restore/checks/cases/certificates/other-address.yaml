hosts:
  m2:
    certificates:
      /peer.crt:
        names: DNS:m2, IP Address:10.0.1.12
finds:
- host: m2
  severity: blocks
  saw: [peer.crt, 10.0.1.11, 'm2, 10.0.1.12']
