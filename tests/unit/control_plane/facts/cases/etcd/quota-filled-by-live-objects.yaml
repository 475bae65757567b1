etcd: {alarms: [NOSPACE]}
hosts:
  all: {member: {status: {db_size: 2147000000}}}
  m1: {usage: {kinds: [{prefix: /registry/configmaps/, keys: 9000, size: 1900000000, written: 1900000000}]}}
problems: [{id: quota-exceeded}, {id: quota-filled-by-objects, severity: risk}]
verdict: [the alarm may soon return, raise --quota-backend-bytes]
way: clear-alarm
