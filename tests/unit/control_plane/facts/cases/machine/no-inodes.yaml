hosts:
  m2:
    disks:
      disks:
        data: {mount: /var/lib/etcd, number: 2, free_inodes: 0}
    services:
      services:
        etcd:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: [no space left on device]
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: disk-full, evidence: inodes}
way: restart
