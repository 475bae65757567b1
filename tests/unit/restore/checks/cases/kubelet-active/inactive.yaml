hosts:
  m2:
    answers:
      units.STATE kubelet.service: {replace: {State=active: State=inactive}}
finds:
- host: m2
  severity: blocks
  saw: inactive
  do: systemctl start
