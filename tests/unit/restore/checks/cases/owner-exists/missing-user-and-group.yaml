plan:
  owner: etcd:etcd
hosts:
  m2:
    answers:
      kubelets.OWNER: |
        user etcd
        group etcd
finds:
- host: m2
  severity: blocks
