# Runs a command, unless etcd's database exists only in the running process.
#
# Arguments: data directory, etcd's peer port, command.
: from open_databases.sh is_only_open open_databases

set -u
data=$1
port=$2
shift 2
links=$(open_databases "$port")
for link in $links; do
  if is_only_open "$link" "$data"; then exit 0; fi
done
exec "$@"
