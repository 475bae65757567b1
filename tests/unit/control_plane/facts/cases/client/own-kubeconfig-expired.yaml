hosts:
  m1: {certificates: {files: {personal: {not_after: 1799000000, fingerprint: old}}}}
problems: [{id: kubeconfig-stale, severity: fault, evidence: expired}]
way: investigate
