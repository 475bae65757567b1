hosts:
  m2:
    answers:
      survey.DISKS:
        replace:
          "66305\t4096\t2621440\t2000000\t655360\t600000": "1\t4096\t262144\t200000\t65536\t10"
finds:
- host: m2
  severity: blocks
  saw: '10'
