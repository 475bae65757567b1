hosts:
  m1: {nodes: {nodes: {m2: {ready: Unknown, lease: stale}}}}
  m2: {routes: {direct: {kubelet.conf: {server: "https://10.0.1.11:6553", error: connection refused}}}}
problems: [{id: kubeconfig-server-unreachable, host: m2, severity: fault, evidence: "6553"}]
follows: [node-not-ready]
way: investigate
