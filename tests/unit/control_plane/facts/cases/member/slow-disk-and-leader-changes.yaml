hosts:
  m1: {member: {metrics: {uptime: 600, leader_changes: 20}}}
  m2: {member: {metrics: {syncs_over_64ms: 30000}}}
problems: [{id: disk-slow, host: m2, severity: risk}]
follows: [leader-changes]
way: nothing
