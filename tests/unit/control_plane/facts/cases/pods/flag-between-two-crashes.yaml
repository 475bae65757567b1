hosts:
  m2:
    services:
      services:
        kube-scheduler:
          age: 1
          restarts: 4
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['unknown flag: --oops']
problems:
- {id: flag-invalid, evidence: --oops}
way: investigate
