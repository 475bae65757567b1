# Prints the status of the snapshot that this repair has taken, if this host has it.
#
# Arguments: the repair's snapshot, then etcdutl. Read-only.

file=$1
shift
[ ! -e "$file" ] || "$@" snapshot status "$file" -w json
