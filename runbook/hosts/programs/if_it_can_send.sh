# Runs a command that asks etcd for a snapshot, unless etcd could never send one.
#
# Arguments: a port of etcd, the message for that case, command. etcd opens its database again by its name for a
# snapshot. If that fails, the client gets no error, and waits until its timeout.
: from open_databases.sh open_databases

set -u
port=$1
message=$2
shift 2
links=$(open_databases "$port")
is_deleted=
for link in $links; do
  case $(readlink -- "$link") in
    */snap/db) exec "$@" ;;
    *" (deleted)") is_deleted=yes ;;
  esac
done
[ -n "$is_deleted" ] || exec "$@"
echo "$message" >&2
exit 66
