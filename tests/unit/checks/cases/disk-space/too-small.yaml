hosts:
  m2:
    answers:
      disk.ROOM:
        replace:
          66305 4096 2621440 2000000 655360 600000: 1 4096 262144 30000 65536 60000
finds:
- host: m2
  severity: blocks
  saw: [117 MiB, 128 MiB]
  do: df
