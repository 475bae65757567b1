hosts:
  m2:
    services: {runtime_error: 'validate service connection: connection refused'}
not_checked: [containers]
problems: []
way: nothing
