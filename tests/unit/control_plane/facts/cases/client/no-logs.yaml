hosts:
  m1: {requests: {kubelet_error: "Forbidden (user=kube-apiserver-kubelet-client, verb=get, resource=nodes)"}}
problems: [{id: kubelet-unreachable, severity: fault}]
way: investigate
