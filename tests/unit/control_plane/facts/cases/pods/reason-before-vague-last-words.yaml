hosts:
  m2:
    services:
      services:
        kube-apiserver:
          running: false
          age: null
          exit:
            code: 255
            fatal: [&last 'PostStartHook "moon" failed: timed out waiting for the condition']
            log: [the moon is down, *last]
    api: {ready: false, said: connection refused}
problems: [{id: unknown}]
verdict: [the moon is down, PostStartHook]
