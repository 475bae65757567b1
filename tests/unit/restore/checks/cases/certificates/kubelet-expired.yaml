hosts:
  m2:
    certificates:
      /kubelet-client-current.pem:
        names: DNS:m2
        days: -1
        started: 3
finds:
- host: m2
  severity: blocks
  saw: kubelet-client-current.pem
  do: renewCertificates
