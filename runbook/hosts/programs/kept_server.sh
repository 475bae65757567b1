# Prints the version of the etcd server that this run has kept for a rollback.

set -u
server=$1
[ -x "$server" ] || { echo "no etcd server was kept on this host"; exit 1; }
cat -- "$server.version"
