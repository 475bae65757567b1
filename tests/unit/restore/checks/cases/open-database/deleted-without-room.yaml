hosts:
  m2:
    answers:
      data_location.LOOK: "open\t/proc/7/fd/9\t/var/lib/etcd/member/snap/db (deleted)\tother\nonly\t4096000\t1000\t4096\n"
finds:
- host: m2
  severity: blocks
  saw: saving it needs
