# Removes the snapshot that keep_discarded.sh has saved, once etcd serves that data again.
#
# Arguments: marker file, snapshot, command that asks this host's member. If etcd does not serve that data, the snapshot
# may be its only good copy: it stays until `finish`.

set -u
mark=$1
to=$2
shift 2
[ -e "$mark" ] || exit 0
if "$@" > /dev/null; then
  rm -f -- "$to" "$to.part" "$mark.saved" "$mark"
else
  echo "etcd does not serve, so $to is kept" >&2
  exit 1
fi
