hosts:
  m1:
    requests:
      attempts:
        ConfigMap: {error: 'Error from server (InternalError): admission webhook "a.b.c" denied the request: no label'}
        Pod: {error: 'Error from server (Forbidden): admission webhook "a.b.c" denied the request: User "x" cannot do so'}
        Deployment: {error: 'Error from server (Forbidden): deployments.apps "x" is forbidden: exceeded quota'}
problems: []
way: nothing
verdict: [no label]
