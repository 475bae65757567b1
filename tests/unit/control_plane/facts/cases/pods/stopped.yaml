hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          probes:
          - {kind: livenessProbe, url: 'https://10.0.1.11:6443/livez', kills_after: 80}
          exit: {code: 137, ago: 30, lasted: 9000}
    api: {ready: false, said: connection refused}
problems:
- {id: pod-stopped}
way: restart
