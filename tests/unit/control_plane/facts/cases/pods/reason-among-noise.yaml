hosts:
  m2:
    services:
      services:
        kube-apiserver:
          log: [the moon is down, '"Unable to authenticate the request" err="invalid bearer token"', Post-timeout activity]
    api: {ready: false, said: "these checks of /readyz fail: kms-providers"}
problems: [{id: logs-errors}]
verdict: [the moon is down, kms-providers]
