control_planes: 1
overloads: {m1: [the command timed out after 25 s]}
hosts:
  m1:
    routes: {direct: {0: {error: "dial tcp 10.0.0.100:6443: connect: connection refused"}}}
problems: [{id: host-overloaded}, {id: endpoint-unreachable}]
