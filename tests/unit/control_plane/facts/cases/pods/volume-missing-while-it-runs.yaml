hosts:
  m2:
    services:
      services:
        kube-apiserver:
          missing:
          - {path: /etc/audit.yaml, named_by: the hostPath volume audit, is_volume: true}
problems:
- {id: volume-missing, evidence: /etc/audit.yaml, severity: risk}
way: nothing
