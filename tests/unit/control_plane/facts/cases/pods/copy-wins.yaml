hosts:
  m2:
    services:
      services:
        kube-apiserver:
          copies: [/etc/kubernetes/manifests/kube-apiserver.yaml.bak]
          differences: [lacks --v=2]
follows: [manifest-not-applied]
problems:
- {id: manifest-copy, evidence: .bak, severity: risk}
way: nothing
