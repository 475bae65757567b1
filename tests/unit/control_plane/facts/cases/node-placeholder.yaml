hosts:
  m1: {nodes: {nodes: {m2: {placeholder: true}}}}
problems: [{id: node-placeholder, host: "", severity: risk, evidence: m2}]
way: nothing
