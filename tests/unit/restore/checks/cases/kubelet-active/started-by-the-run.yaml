plan: {start_kubelet: true}
hosts:
  m1:
    answers:
      units.STATE kubelet.service: {replace: {State=active: State=inactive}}
  m2:
    answers:
      units.STATE kubelet.service: {replace: {State=active: State=activating}}
finds:
- host: m2
  severity: blocks
  saw: activating
