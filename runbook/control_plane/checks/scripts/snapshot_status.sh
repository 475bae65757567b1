# Lets etcdutl print the status of a database file, unless a running etcd uses that file.
#
# Arguments: a database file on this host, then etcdutl's command that reads it. If a running etcd has the file open,
# etcdutl would wait until that etcd stops. bbolt locks its file with flock(2), so this asks for the same lock first.

set -u
database=$1
if [ -f "$database" ]; then
  exec 9< "$database" || exit 3
  flock -s -n 9 || { echo "a running etcd uses this file, so it is not a snapshot" >&2; exit 75; }
  exec 9<&-
fi
shift
exec "$@"
