control_planes: 4
etcd: {voters: 3}
members: {m4: {learner: true}}
hosts: {m4: {api: {ready: false, said: rpc not supported for learner}}}
problems:
- {id: learner, host: m4}
follows: [api-not-ready]
way: replace-member
