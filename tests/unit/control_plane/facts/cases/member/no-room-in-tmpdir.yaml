etcd:
  no_plan: {id: no-room-in-tmpdir, says: /var/tmp on this machine has only 3 MiB free, remedy: ""}
problems:
- {id: no-room-in-tmpdir, severity: fault, evidence: 3 MiB, remedy: TMPDIR}
way: investigate
