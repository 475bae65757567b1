hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          missing:
          - {path: /etc/enc.yaml, named_by: --encryption-provider-config, is_mounted: false, found: file}
          exit:
            code: 1
            ago: 8
            lasted: 1
            fatal: ['open /etc/enc.yaml: no such file or directory']
    api: {ready: false, said: connection refused}
problems:
- {id: file-missing, evidence: not mounted}
way: investigate
