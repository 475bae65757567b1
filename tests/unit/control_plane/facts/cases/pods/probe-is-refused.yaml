hosts:
  m2:
    services:
      services:
        kube-apiserver:
          age: 30
          probes:
          - {kind: livenessProbe, url: 'https://10.0.1.11:6443/livez', kills_after: 80, status: 401}
problems:
- {id: probe-fails, evidence: '401'}
way: investigate
