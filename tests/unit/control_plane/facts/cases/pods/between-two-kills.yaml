hosts:
  m2:
    services:
      services:
        kube-apiserver:
          age: 20
          restarts: 5
          probes:
          - {kind: livenessProbe, url: 'https://10.0.1.11:6443/livez', kills_after: 80}
          exit: {code: 137, ago: 100, lasted: 115}
problems:
- {id: killed-repeatedly}
way: investigate
