# Succeeds if the host has none of kubeadm's files.
: from blank_host.sh is_blank

is_blank
