# Argument: the directory of etcd's write-ahead log. Prints when it was last written to, in seconds since 1970.

set -u
stat -c %Y -- "$1"/*.wal 2> /dev/null | sort -n | tail -n 1
