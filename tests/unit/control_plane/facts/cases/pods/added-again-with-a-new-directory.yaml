hosts:
  m3: {disks: {former: {directory: /var/lib/etcd-old, size: 20000000, ago: 120}}}
members:
  m3: {data: missing, answers: false, serves: false, started: false}
problems: [{id: never-started}]
absent: [data-directory-changed]
way: replace-member
