hosts:
  m1: {nodes: {nodes: {w2: {ready: Unknown, lease: unknown, since: "2027-01-15T07:00:00Z"}}}}
problems: [{id: nodes-not-ready, severity: risk, evidence: "2027-01-15 07:00:00"}]
way: nothing
