hosts:
  m2:
    answers:
      data_location.LOOK: "database\nunmounted\t/var/lib/etcd\t/etc/fstab\tauto\n"
finds:
- host: m2
  severity: blocks
  saw: /etc/fstab
