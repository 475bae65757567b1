hosts:
  m2:
    answers:
      survey.DISKS:
        replace:
          "66305\t4096\t2621440\t2000000\t655360\t600000": "1\t4096\t262144\t45000\t65536\t60000"
finds:
- host: m2
  severity: blocks
  saw: [176 MiB, 128 MiB, 64 MiB]
