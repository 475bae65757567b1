hosts:
  m2:
    answers:
      data_location.LOOK: "open\t/proc/7/fd/9\t/srv/member/snap/db\tother\n"
finds:
- host: m2
  severity: warns
  saw: /srv/member/snap/db
