hosts:
  m2:
    services:
      services:
        etcd:
          running: false
          age: null
          port_conflict: --listen-client-urls has https://10.0.1.11:2379, and --listen-metrics-urls has http://0.0.0.0:2379
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['listen tcp 0.0.0.0:2379: bind: address already in use']
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: port-in-use, evidence: --listen-metrics-urls, remedy: etcd.yaml}
way: investigate
