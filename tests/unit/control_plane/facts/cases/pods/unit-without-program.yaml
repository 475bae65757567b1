hosts:
  m2:
    services:
      services:
        etcd:
          running: false
          age: null
          is_unit: true
          origin: etcd.service
          exit:
            code: 203
            ago: 8
            lasted: 1
            fatal: [systemd reports status=203/EXEC]
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: program-missing}
way: investigate
