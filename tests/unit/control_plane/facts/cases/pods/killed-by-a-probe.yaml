hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          restarts: 5
          probes:
          - {kind: livenessProbe, url: 'https://10.0.1.11:6443/livez', kills_after: 80}
          exit: {code: 137, ago: 8, lasted: 115}
    api: {ready: false, said: connection refused}
problems:
- {id: killed-repeatedly, evidence: livenessProbe}
way: investigate
