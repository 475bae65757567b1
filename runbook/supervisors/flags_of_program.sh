# Arguments: etcd's program on the host, then its flags. Read-only. See try_flags.sh.

try_flags "$@" || :
