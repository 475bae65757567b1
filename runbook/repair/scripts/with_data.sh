# Runs a command only if the member has a write-ahead log, and otherwise skips it or fails.
#
# Arguments: WAL directory, what to do without a log (`skip` or `fail`), command. An etcd without a log may start a new,
# empty cluster, so nothing that lets it start runs on such a host.

wal=$1 otherwise=$2
shift 2
for file in "$wal"/*.wal; do
  [ ! -e "$file" ] || exec "$@"
done
[ "$otherwise" != skip ] || exit 0
echo "$wal has no write-ahead log, so etcd might start an empty cluster here; this member must be replaced" >&2
exit 1
