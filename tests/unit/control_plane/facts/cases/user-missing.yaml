hosts:
  m2:
    services:
      services:
        etcd: {access: {user: etcd, unknown_user: etcd}}
problems:
- {id: user-missing, host: m2, severity: risk, remedy: useradd}
way: nothing
