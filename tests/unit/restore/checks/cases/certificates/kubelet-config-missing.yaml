hosts:
  m2:
    certificates:
      /kubelet.conf: "missing\n"
finds:
- host: m2
  severity: warns
  saw: kubelet.conf
