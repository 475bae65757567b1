hosts:
  all: {routes: {direct: {admin: {error: "dial tcp 10.0.1.2:6443: connect: no route to host"}}}}
  m1: {nodes: {watched: 22, nodes: {w1: {lease: stale}, w2: {lease: stale}, w3: {lease: stale}}}}
problems: [{id: endpoint-unreachable, host: "", severity: fault, evidence: "m1, m2, m3: dial tcp 10.0.1.2"}]
follows: [workers-not-ready]
way: investigate
