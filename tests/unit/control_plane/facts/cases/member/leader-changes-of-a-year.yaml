hosts:
  m1: {member: {metrics: {uptime: 30000000, leader_changes: 200, syncs_over_512ms: 50}}}
problems: []
way: nothing
