hosts:
  m3: {disks: {former: {directory: /var/lib/etcd-old, size: 20000000, ago: 120}}}
members:
  m3: {data: missing, answers: false, serves: false}
problems: [{id: data-directory-changed, remedy: replace}, {id: data-missing, remedy: replace}]
way: replace-member
