hosts:
  m1: {nodes: {nodes: {w1: {ignored_pod: a/b}, m2: {ignored_pod: a/c}, m3: {ignored_pod: a/d}}}}
  m3: {kubelet: {daemon: {age: 4}}}
problems:
- {id: kubelet-idle, host: "", severity: risk, evidence: w1}
- {id: kubelet-idle, host: m2, severity: fault}
