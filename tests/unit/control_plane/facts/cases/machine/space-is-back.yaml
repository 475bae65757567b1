hosts:
  m2:
    services:
      services:
        etcd:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: [no space left on device]
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: no-space}
way: restart
