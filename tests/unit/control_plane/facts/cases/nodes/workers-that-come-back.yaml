hosts:
  m1: {nodes: {nodes: {w1: {ready: Unknown, lease: fresh}, w2: {ready: Unknown, lease: fresh}}}}
problems: []
way: nothing
