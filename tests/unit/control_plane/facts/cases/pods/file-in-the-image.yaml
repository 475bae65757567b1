hosts:
  m2:
    services:
      services:
        kube-apiserver:
          missing:
          - {path: /etc/enc.yaml, named_by: --encryption-provider-config, is_mounted: false, found: file}
problems: []
way: nothing
