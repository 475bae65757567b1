hosts:
  m1: {nodes: {nodes: {w1: {ignored_pod: default/fresh}, w2: {ignored_pod: default/other}}}}
problems: [{id: kubelet-idle, severity: fault, evidence: default/fresh, remedy: systemctl restart kubelet}]
way: investigate
