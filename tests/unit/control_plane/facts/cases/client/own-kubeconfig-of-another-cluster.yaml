hosts:
  m1: {certificates: {files: {personal: {server: "https://other:6443", public_keys: [other], signed: false}}}}
problems: []
way: nothing
