hosts:
  m2:
    kubelet:
      daemon: {state: inactive, age: null}
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          exit: {code: 1, ago: 30, lasted: 1, fatal: ['unknown flag: --oops']}
          changed_ago: 90
    api: {ready: false, said: connection refused}
problems:
- {id: service-stopped}
- {id: flag-invalid, evidence: --oops}
way: investigate
