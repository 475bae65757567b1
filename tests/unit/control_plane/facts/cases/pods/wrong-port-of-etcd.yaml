control_planes: 1
hosts:
  m1:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          etcd_urls: ['https://127.0.0.1:2380']
          exit:
            code: 255
            ago: 8
            lasted: 20
            fatal: ['Error creating leases: error creating storage factory: context deadline exceeded']
    api: {ready: false, said: connection refused}
problems:
- {id: etcd-unreachable, evidence: '2380'}
way: investigate
