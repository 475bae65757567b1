hosts:
  m1: {nodes: {nodes: {w1: {host: w1, ready: Unknown, lease: stale}, w2: null, w3: null}}}
  w1:
    certificates:
      now: 1800000000
      files: [{role: kubelet-client, path: /k.pem, service: kubelet, subject: "system:node:w1", not_after: 1799000000}]
problems: [{id: kubelet-expired, host: w1, severity: fault, remedy: "system:node:w1"}]
follows: [workers-not-ready]
way: investigate
