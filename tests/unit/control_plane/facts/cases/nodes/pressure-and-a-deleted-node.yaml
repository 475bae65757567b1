hosts:
  m1: {nodes: {nodes: {w1: {pressures: [DiskPressure]}, m3: null}}}
problems: [{id: node-pressure, evidence: w1}, {id: node-missing, host: m3}]
way: nothing
