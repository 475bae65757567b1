hosts:
  m2:
    kubelet: {version: 1.31.1}
problems:
- {id: kubelet-skew, evidence: 1.31.1, severity: risk}
way: nothing
