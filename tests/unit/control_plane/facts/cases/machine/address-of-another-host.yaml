hosts:
  m2:
    services:
      services:
        etcd:
          running: false
          age: null
          listens: [10.0.1.10]
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['listen tcp 10.0.1.10:2380: bind: cannot assign requested address']
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: address-missing, evidence: 10.0.1.10, remedy: may be a copy}
way: investigate
