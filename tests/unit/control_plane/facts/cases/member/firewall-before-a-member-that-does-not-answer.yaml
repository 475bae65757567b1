hosts:
  m1: {member: {peers: {m3: {error: Connection refused, refused: true}}}}
  m3: {member: {status: null}, api: {ready: false}}
members: {m3: {serves: false, answers: false}}
problems: [{id: peer-unreachable, host: m3, severity: fault, evidence: probably a firewall}]
way: investigate
