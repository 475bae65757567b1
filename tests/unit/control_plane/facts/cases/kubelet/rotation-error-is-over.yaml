# After a boot, the kubelet asks for a certificate before the API server listens.
hosts:
  m1:
    kubelet:
      complaints:
      - {line: "Failed while requesting a signed certificate: dial tcp 10.0.1.10:6443: connect: connection refused", ago: 80}
problems: []
way: nothing
