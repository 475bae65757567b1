hosts:
  all: {member: {status: {db_size: 2000000000}}}
  m1: {usage: {kinds: [{prefix: /registry/events/, keys: 900000, size: 1500000000, written: 1500000000}]}}
problems: [{id: quota-nearly-full, severity: risk, evidence: /registry/events}]
way: nothing
