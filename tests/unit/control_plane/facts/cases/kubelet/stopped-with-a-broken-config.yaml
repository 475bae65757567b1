hosts:
  m2:
    kubelet:
      daemon: {state: inactive, age: null}
      config_error: it is missing
problems:
- {id: service-stopped}
- {id: kubelet-config, evidence: missing}
way: investigate
