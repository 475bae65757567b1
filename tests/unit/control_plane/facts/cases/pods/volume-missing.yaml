hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          missing:
          - {path: /etc/audit.yaml, named_by: the hostPath volume audit, is_volume: true}
          exit: {code: 137, ago: 30, lasted: 9000}
    api: {ready: false, said: connection refused}
problems:
- {id: volume-missing, evidence: /etc/audit.yaml}
way: investigate
