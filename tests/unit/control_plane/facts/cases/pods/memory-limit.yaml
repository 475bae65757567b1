hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          memory_limit: 50Mi
          exit: {code: 137, ago: 8, lasted: 1, reason: OOMKilled}
    api: {ready: false, said: connection refused}
problems:
- {id: out-of-memory, evidence: 50Mi}
way: investigate
