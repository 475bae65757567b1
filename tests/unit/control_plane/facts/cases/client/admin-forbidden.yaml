hosts:
  m1:
    requests:
      attempts:
        Pod: {error: 'Error from server (Forbidden): User "kubernetes-admin" cannot create resource "pods"'}
problems: [{id: admin-forbidden, evidence: kubernetes-admin}]
way: investigate
