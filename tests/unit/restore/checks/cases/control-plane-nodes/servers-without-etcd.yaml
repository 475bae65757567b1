hosts:
  all:
    answers:
      kubectl get --raw /api/v1/nodes:
        code: 1
        err: 'Unable to connect to the server: net/http: request canceled (Client.Timeout exceeded while awaiting headers)'
finds: []
also: [step-commands, kubelet-obeys]
