hosts:
  m2:
    services:
      services:
        etcd: {frozen: true}
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: process-frozen}
way: investigate
