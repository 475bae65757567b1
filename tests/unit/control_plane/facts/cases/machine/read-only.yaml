hosts:
  m2:
    disks:
      disks:
        data: {mount: /var/lib/etcd, number: 2, read_only: true}
    services:
      services:
        etcd:
          running: false
          age: null
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: [read-only file system]
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: disk-read-only}
way: investigate
