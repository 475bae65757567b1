hosts:
  m2:
    logged:
    - service: kube-scheduler
      line: 'pods "a" is forbidden: User "system:kube-scheduler" cannot create resource "pods/binding"'
      goes_on: true
  m3:
    logged:
    - {service: kube-controller-manager, line: 'pods "a" is forbidden: exceeded quota', goes_on: true}
    - {service: kube-apiserver, line: "loading OpenAPI spec failed: Body: Unauthorized", goes_on: true}
problems: [{id: controller-refused, host: m2, severity: fault}]
way: investigate
verdict: [pods/binding]
