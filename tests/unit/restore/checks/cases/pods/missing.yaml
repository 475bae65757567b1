hosts:
  all:
    answers:
      kubectl get --raw /api/v1/namespaces/kube-system/pods?fieldSelector=spec.nodeName=m2:
        json:
          items/4: null
finds:
- host: m2
  severity: blocks
  saw: etcd-m2
