hosts:
  m1: {nodes: {nodes: {w1: {host: w1}, w2: null, w3: null}}}
  w1: {kubelet: {daemon: {unit: kubelet, state: inactive}}}
problems: [{id: service-stopped, host: w1, severity: fault}]
way: investigate
