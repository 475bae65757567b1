hosts:
  m2:
    machine:
      addresses: [10.0.9.9]
    services:
      services:
        etcd:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['listen tcp 10.0.1.11:2380: bind: cannot assign requested address']
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: address-missing, evidence: 10.0.9.9}
way: investigate
verdict: [move to the new address]
