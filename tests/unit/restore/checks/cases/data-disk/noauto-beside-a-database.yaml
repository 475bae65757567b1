hosts:
  m2:
    answers:
      data_location.LOOK: "database\nunmounted\t/var/lib/etcd\t/etc/fstab\tnoauto\n"
finds:
- host: m2
  severity: warns
  saw: /etc/fstab
