hosts:
  m2:
    services:
      services:
        etcd: {flag_error: 'flag provided but not defined: -feature-gates'}
problems:
- {id: flag-invalid, evidence: -feature-gates}
way: nothing
