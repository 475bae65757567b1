hosts:
  m2:
    kubelet:
      daemon: {state: inactive, age: null}
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          exit: {code: 137, ago: 30, lasted: 9000}
    api: {ready: false, said: connection refused}
follows: [pod-stopped]
problems:
- {id: service-stopped}
way: restart
