hosts:
  m2:
    kubelet:
      daemon: {at_boot: disabled}
problems:
- {id: service-disabled, evidence: kubelet, severity: risk}
way: nothing
