hosts:
  m2:
    answers:
      data_location.LOOK: {code: 124, err: timeout}
finds:
- host: m2
  severity: blocks
  saw: /var/lib/etcd
  do: [umount -l, --without m2]
also: [open-database]
