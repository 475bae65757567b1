hosts:
  m1: {nodes: {nodes: {w1: {name: m9, control_plane: true, ready: Unknown, lease: unknown}}}}
problems: [{id: nodes-not-ready, severity: risk}]
way: nothing
