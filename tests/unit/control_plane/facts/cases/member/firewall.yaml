hosts:
  all: {member: {peers: {m3: {error: Connection refused, refused: true}}}}
  m3: {member: {status: {leader: 0}}, api: {ready: false}}
members: {m3: {serves: false}}
problems: [{id: peer-unreachable, host: m3, severity: fault, evidence: "10.0.1.12:2380"}]
way: investigate
