hosts:
  m2:
    services:
      services:
        kube-controller-manager:
          running: false
          age: null
          exit: {code: 137, ago: 30, lasted: 9000}
    kubelet:
      complaints:
      - {line: 'CreateContainerError: something new', service: kube-controller-manager, ago: 3}
problems:
- {id: no-container, evidence: something new}
way: investigate
