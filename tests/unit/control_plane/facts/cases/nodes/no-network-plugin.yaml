hosts:
  m1: {nodes: {nodes: {m1: {ready: "False", why: "NetworkReady=false reason:NetworkPluginNotReady"}}}}
problems: [{id: network-plugin-not-ready, severity: fault}]
way: investigate
