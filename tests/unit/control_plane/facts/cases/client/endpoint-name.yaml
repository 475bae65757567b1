hosts:
  all: {routes: {direct: {admin: {error: "dial tcp: lookup api.example on 127.0.0.53:53: no such host"}}}}
  m1: {nodes: {nodes: {w1: {lease: stale}, w2: {lease: stale}}}}
problems: [{id: endpoint-unresolved, severity: fault, evidence: api.example}]
way: investigate
