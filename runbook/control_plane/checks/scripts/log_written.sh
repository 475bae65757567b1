# Prints when etcd's write-ahead log was last written to, in seconds since 1970.
: from must.sh must

set -u
wal=$1
set -- "$wal"/*.wal
first_log=$1
[ ! -e "$first_log" ] || must stat -c %Y -- "$@" | must sort -n | tail -n 1
