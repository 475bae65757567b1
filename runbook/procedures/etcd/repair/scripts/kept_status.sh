# Arguments: the repair's snapshot, then etcdutl. Prints the snapshot's status, if this host has it. Read-only.

file=$1
shift
[ ! -e "$file" ] || "$@" snapshot status "$file" -w json
