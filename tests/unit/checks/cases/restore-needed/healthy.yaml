hosts: {}
finds:
- host: plan
  severity: warns
  do: kubeadm join --control-plane
