recorded: etcd-not-valid-for-loopback.json
problems:
- {id: api-cannot-reach-etcd, evidence: server.crt is not valid for 127.0.0.1}
way: investigate
