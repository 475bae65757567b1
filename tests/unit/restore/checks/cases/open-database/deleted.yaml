hosts:
  m2:
    answers:
      data_location.LOOK: "open\t/proc/7/fd/9\t/var/lib/etcd/member/snap/db (deleted)\tother\nonly\t4096000\t9000\t4096\n"
finds:
- host: m2
  severity: warns
  saw: would end with that process
