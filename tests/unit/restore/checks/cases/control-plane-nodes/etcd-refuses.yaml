hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes:
        code: 1
        err: 'Error from server (InternalError): etcdserver: Connection refused'
finds: []
also: [step-commands, kubelet-obeys]
