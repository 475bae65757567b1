hosts:
  m2: {certificates: {files: {apiserver: {not_before: 1801000000}}}}
problems: [{id: certificate-premature, host: m2}]
way: investigate
