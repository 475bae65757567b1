hosts:
  all: {routes: {direct: {admin: {error: connection refused}}}}
  m1: {nodes: {nodes: {w1: null, w2: null, w3: null}}}
  m2: {api: {ready: false, said: "these checks of /readyz fail: informer-sync"}}
problems: [{id: endpoint-unreachable, severity: fault}, {id: api-not-ready, host: m2, evidence: informer-sync}]
way: investigate
