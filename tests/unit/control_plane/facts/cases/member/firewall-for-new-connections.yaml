hosts:
  m1: {member: {peers: {m3: {error: no answer in 3 s}}}}
problems: [{id: peer-unreachable, severity: risk}]
way: nothing
