etcd: {alarms: [NOSPACE]}
hosts:
  all: {member: {status: {db_size: 159744, errors: ["memberID:1 alarm:NOSPACE"]}}}
problems: [{id: quota-exceeded}]
absent: [quota-nearly-full]
way: clear-alarm
