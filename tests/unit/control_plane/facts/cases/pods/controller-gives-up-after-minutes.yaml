hosts:
  m2:
    services:
      services:
        kube-scheduler: {age: 30, restarts: 5, exit: {code: 2, ago: 110, lasted: 120, fatal: ["panic: no moon"]}}
problems: [{id: unknown, severity: fault}]
verdict: [no moon]
