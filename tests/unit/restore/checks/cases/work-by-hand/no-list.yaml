hosts:
  all:
    answers:
      kubectl get --raw /apis/apps/v1/daemonsets: {out: '', err: 'Error from server (Forbidden)', code: 1}
finds:
- host: plan
  severity: warns
  saw: kube-proxy
