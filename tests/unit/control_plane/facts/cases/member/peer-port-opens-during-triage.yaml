# m3's etcd is starting. It refuses m1 and its own host, and listens a moment later, when m2 tries.
hosts:
  m1: {member: {peers: {m3: {error: Connection refused, refused: true}}}}
  m3:
    member: {status: null, was_silent_at_first: true, peers: {m3: {error: Connection refused, refused: true}}}
    api: {ready: false}
members: {m3: {serves: false, answers: false}}
problems: [{id: no-leader, host: m3}]
absent: [peer-unreachable]
not_checked: [peer-port]
way: investigate
