plan: {start_kubelet: true}
hosts:
  m1:
    answers:
      systemctl is-active kubelet: {out: inactive, code: 3}
  m2:
    answers:
      systemctl is-active kubelet: {out: activating, code: 3}
finds:
- host: m2
  severity: blocks
  saw: activating
