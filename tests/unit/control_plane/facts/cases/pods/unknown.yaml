hosts:
  m2:
    services:
      services:
        kube-controller-manager:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: [an error of a later version]
problems:
- {id: unknown, evidence: later version}
way: investigate
