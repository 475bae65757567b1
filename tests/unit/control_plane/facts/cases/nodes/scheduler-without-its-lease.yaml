hosts:
  m1: {nodes: {watched: 36, leaders: {kube-scheduler: {lease: stale}}}}
problems: [{id: leases-stale, evidence: kube-scheduler}]
way: investigate
