# The cluster was installed while the clock was ahead. The last of the certificates says how long to wait.
hosts:
  m2: {certificates: {files: {ca: {not_before: 1801000000}, apiserver: {not_before: 1801003600}}}}
problems: [{id: certificate-premature, host: m2, remedy: "wait until 2027-01-26 22:46"}]
verdict: [no renewal helps]
way: investigate
