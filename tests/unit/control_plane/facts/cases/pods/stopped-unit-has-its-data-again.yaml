hosts:
  m2:
    services:
      services:
        etcd:
          running: false
          age: null
          is_unit: true
          switched_off: true
          origin: etcd.service
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: [member 8e9e has already been bootstrapped]
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: cannot-join}
way: restart
