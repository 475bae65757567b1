# Prints the size in bytes of the snapshot that a rollback would keep of the discarded data.
#
# Arguments: the database in place, etcd's client port. The size is 0 if etcd does not run, because then no snapshot is
# taken.
: from must.sh must

set -u
database=$1
port=$2
if [ -n "$(must ss -Hltn sport = ":$port")" ]; then stat -L -c %s -- "$database"; else echo 0; fi
