# kubectl reports the resolver's refusal as the server's.
hosts:
  all: {routes: {direct: {admin: {server: "https://api.example:6443", error: was refused, resolves_to: []}}}}
  m1: {nodes: {nodes: {w1: {lease: stale}, w2: {lease: stale}}}}
problems: [{id: endpoint-unresolved, severity: fault, evidence: api.example}]
way: investigate
