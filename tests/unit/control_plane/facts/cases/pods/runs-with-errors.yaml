hosts:
  m2:
    services:
      services:
        kube-apiserver:
          log: [something new]
    api: {ready: false, said: connection refused}
follows: [api-not-ready]
problems:
- {id: logs-errors, evidence: something new}
way: investigate
