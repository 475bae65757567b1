hosts:
  m2:
    answers:
      verify.THERE /apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles/x:
        code: 1
        err: Error from server (NotFound)
finds:
- host: m2
  severity: blocks
  saw: role/kube-sys
