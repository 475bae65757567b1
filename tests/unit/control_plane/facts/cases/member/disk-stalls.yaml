hosts:
  m2: {member: {metrics: {recent_sync: 2.5}}, api: {ready: false}}
problems: [{id: disk-slow, severity: fault, evidence: 2.5 s}]
way: investigate
