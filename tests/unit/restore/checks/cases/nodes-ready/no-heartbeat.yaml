hosts:
  all:
    answers:
      kubectl get --raw /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases?limit=20:
        json:
          items/1/metadata/resourceVersion: '1000'
finds:
- host: plan
  severity: blocks
  saw: m2
