# Prints the size in bytes of the snapshot that a rollback would keep of the discarded data.
#
# Arguments: the database in place, etcd's client port. The size is 0 if etcd does not run, because then no snapshot is
# taken.

set -u
if [ -n "$(must ss -Hltn sport = ":$2")" ]; then stat -L -c %s -- "$1"; else echo 0; fi
