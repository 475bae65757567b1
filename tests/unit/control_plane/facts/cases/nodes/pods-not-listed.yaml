hosts:
  m1: {nodes: {pods_error: no answer in time}}
problems: []
not_checked: [pods]
way: nothing
