hosts:
  m2:
    services:
      services:
        kube-apiserver:
          advertises: 10.0.9.9
          probes:
          - {kind: livenessProbe, url: 'https://10.0.1.11:6443/livez', kills_after: 80}
problems:
- {id: advertised-address, evidence: 10.0.9.9, severity: risk}
way: nothing
