# Succeeds if the host has none of kubeadm's files.

is_blank
