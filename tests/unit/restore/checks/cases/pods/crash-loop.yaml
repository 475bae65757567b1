hosts:
  all:
    answers:
      kubectl get --raw /api/v1/namespaces/kube-system/pods?fieldSelector=spec.nodeName=m1:
        json:
          items/0/status/conditions/1/status: 'False'
          items/0/status/containerStatuses/0/state/running: null
          items/0/status/containerStatuses/0/state/waiting:
            reason: CrashLoopBackOff
finds:
- host: m1
  severity: blocks
  saw: [etcd-m1, CrashLoopBackOff]
