hosts:
  m1:
    kubelet: {daemon: {age: 300}}
    requests: {kubelet_error: "error trying to reach service: remote error: tls: internal error"}
problems: [{id: kubelet-unreachable, severity: fault}]
