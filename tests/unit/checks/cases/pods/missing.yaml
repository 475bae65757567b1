hosts:
  all:
    answers:
      kubectl get --raw /api/v1/pods:
        json:
          items/4: null
finds:
- host: m2
  severity: blocks
  saw: etcd-m2
