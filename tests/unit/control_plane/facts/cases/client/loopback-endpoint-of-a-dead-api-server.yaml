hosts:
  m2:
    api: {ready: false, said: connection refused}
    routes: {direct: {admin: {server: "https://127.0.0.1:6443", error: connection refused}}}
problems: [{id: api-not-ready, host: m2}]
