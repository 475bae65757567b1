hosts:
  m1: {nodes: {nodes: {w1: {ready: "False", why: PLEG is not healthy}, w2: {ready: Unknown, lease: stale}}}}
problems: [{id: workers-not-ready, severity: fault, evidence: PLEG}]
way: investigate
