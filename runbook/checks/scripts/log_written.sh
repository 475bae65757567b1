# Prints when etcd's write-ahead log was last written to, in seconds since 1970.

set -u
set -- "$1"/*.wal
[ ! -e "$1" ] || must stat -c %Y -- "$@" | must sort -n | tail -n 1
