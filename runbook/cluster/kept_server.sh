# Argument: path of the kept server. Prints its version; read-only.

set -u
[ -x "$1" ] || { echo "no etcd server was kept on this host"; exit 1; }
cat -- "$1.version"
