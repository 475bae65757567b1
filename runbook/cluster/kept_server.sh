# Prints the version of the etcd server that this run has kept for a rollback.

set -u
[ -x "$1" ] || { echo "no etcd server was kept on this host"; exit 1; }
cat -- "$1.version"
