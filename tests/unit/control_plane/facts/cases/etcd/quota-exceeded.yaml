etcd: {alarms: [NOSPACE]}
hosts:
  m1:
    usage:
      kinds: [{prefix: /registry/events, keys: 900000, size: 4000000, written: 4000000}]
problems:
- {id: quota-exceeded, evidence: events}
way: clear-alarm
