hosts:
  m2:
    answers:
      data_location.LOOK: "unmounted\t/var/lib/etcd\t/etc/fstab\tnoauto\n"
finds:
- host: m2
  severity: blocks
  saw: /etc/fstab
