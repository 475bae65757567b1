# Prints etcd's settings and the members that it must join, so that runbook can check that etcd may start.
#
# Arguments: etcd.yaml, etcd's configuration file or "", WAL directory, the members that an etcd without a log must join
# or "". Prints a line with these members if there is no log, then the file with etcd's settings. Without a log and
# without members, nothing may start, so it prints nothing. Read-only.
: from find_manifest.sh "${manifest_name-}" find_manifest

etcd_manifest=$1
config=$2
wal=$3
members_to_join=$4
from=${etcd_manifest%/*}
find_manifest "$from" "${etcd_manifest##*/}" ""
file=$from/$manifest_name
[ -e "$file" ] || [ ! -e "$from/.$manifest_name.fenced" ] || file=$from/.$manifest_name.fenced
members=
for log in "$wal"/*.wal; do break; done
if [ ! -e "$log" ]; then
  [ -n "$members_to_join" ] || exit 0
  members=$members_to_join
fi
[ -f "$file" ] || { echo "$file is missing"; exit 1; }
printf '%s\n' "$members"
cat -- "${config:-$file}"
