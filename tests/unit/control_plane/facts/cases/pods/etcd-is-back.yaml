hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          exit:
            code: 255
            ago: 8
            lasted: 20
            fatal: ['Error creating leases: error creating storage factory: context deadline exceeded']
    api: {ready: false, said: connection refused}
problems:
- {id: dependency-was-down}
way: restart
