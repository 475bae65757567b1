hosts:
  m2:
    certificates:
      /kubelet.conf: "invalid\n"
finds:
- host: m2
  severity: blocks
  saw: kubelet.conf
