hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['unknown flag: --oops']
          changed_ago: 4
    api: {ready: false, said: connection refused}
problems:
- {id: flag-invalid}
way: restart
