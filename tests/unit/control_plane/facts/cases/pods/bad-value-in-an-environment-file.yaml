hosts:
  m2:
    services:
      refusals: ["ETCD_QUOTA_BACKEND_BYTES in /etc/etcd.env is '8G', which is not a plain number, so etcd does not start"]
      services:
        etcd:
          running: false
          age: null
          is_unit: true
          origin: etcd.service
          places:
          - {name: name, spelling: ETCD_NAME, files: [/etc/etcd.name]}
          - {name: quota-backend-bytes, spelling: ETCD_QUOTA_BACKEND_BYTES, files: [/etc/etcd.env]}
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['invalid value "8G" for ETCD_QUOTA_BACKEND_BYTES: parse error']
    member: {status: null, said: connection refused}
    api: {ready: false, said: connection refused}
members:
  m2: {answers: false, serves: false}
problems:
- {id: flag-invalid, evidence: not a plain number, remedy: (see /etc/etcd.env)}
way: investigate
