control_planes: 1
hosts:
  m1:
    nodes: {nodes: []}
    kubelet: {daemon: {age: 300}, complaints: [{line: 'Node "m1" is invalid: metadata.labels'}, {line: node "m1" not found}]}
problems: [{id: node-missing, severity: fault}]
verdict: [metadata.labels]
