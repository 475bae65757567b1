control_planes: 1
overloads: {m1: [&timeout the command timed out after 25 s]}
hosts:
  m1:
    member: {status: null, said: *timeout}
    api: {ready: false, said: *timeout}
members:
  m1: {serves: false, answers: false}
problems: [{id: host-overloaded, severity: fault, evidence: "14.2 on 2 cores, and CPU pressure is 97%"}]
follows: [no-leader, no-quorum, api-not-ready]
way: investigate
verdict: [do not restore, --command-timeout 5m]
