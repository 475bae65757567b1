# Prints etcd's settings and the members that it must join, so that runbook can check that etcd may start.
#
# Arguments: etcd.yaml, etcd's configuration file or "", WAL directory, the members that an etcd without a log must join
# or "". Prints a line with these members if there is no log, then the file with etcd's settings. Without a log and
# without members, nothing may start, so it prints nothing. Read-only.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

from=${1%/*}
find_manifest "$from" "${1##*/}" ""
file=$from/$manifest_name
[ -e "$file" ] || [ ! -e "$from/.$manifest_name.fenced" ] || file=$from/.$manifest_name.fenced
members=
for log in "$3"/*.wal; do break; done
if [ ! -e "$log" ]; then
  [ -n "$4" ] || exit 0
  members=$4
fi
[ -f "$file" ] || { echo "$file is missing"; exit 1; }
printf '%s\n' "$members"
cat -- "${2:-$file}"
