hosts:
  all:
    routes: {direct: {admin: {error: i/o timeout}, kubelet.conf: {server: "https://10.0.1.2:6443", error: i/o timeout}}}
  m1: {nodes: {nodes: {m1: {lease: stale}}}}
problems: [{id: endpoint-unreachable, severity: risk}]
way: nothing
