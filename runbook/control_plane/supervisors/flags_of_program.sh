# Prints whether etcd's program on this host accepts the given flags, without starting a server.
#
# Arguments: etcd's program on the host, then its flags. Read-only.
: from try_flags.sh try_flags

try_flags "$@" || :
