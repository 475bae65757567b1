hosts:
  m2:
    services:
      services:
        kube-apiserver:
          age: 3
          probes:
          - {kind: livenessProbe, url: 'https://10.0.1.11:6443/livez', kills_after: 80, status: 403}
problems: []
way: nothing
