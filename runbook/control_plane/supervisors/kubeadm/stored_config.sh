# Prints the ConfigMap kubeadm-config as this host's etcd member has stored it.
#
# Arguments: etcdctl with its flags. Read-only, and no quorum is needed.
: from configured_names.py "${key_below_prefix-}"
: from find_prefix.sh find_prefix

prefix=$(find_prefix "$@") && "$@" get "$prefix$key_below_prefix" --consistency=s -w json
