control_planes: 1
overloads: {m1: [&timeout the command timed out after 25 s]}
hosts:
  m1:
    routes: {direct: {0: {error: *timeout}}}
problems: [{id: host-overloaded}]
follows: [endpoint-unreachable]
