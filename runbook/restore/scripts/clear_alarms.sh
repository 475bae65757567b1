# Clears the alarms that came with the restored data, and first compacts and defragments if the database is full.
#
# Arguments: the texts of compact.sh and defragment.sh, the snapshot's figures, the bump, the members' client
# URLs with commas, the host's own, then etcdctl with its flags, but without an endpoint.
#
# NOSPACE is disarmed last, so that an attempt that is cut off is repeated. But etcd does not compact under CORRUPT, and
# etcdctl disarms all alarms at once. The history goes only up to the restored revision, at which the members are compared.
# Each member is asked to compact, because the answer waits only for that member's own disk.

set -eu
compact=$1
defragment=$2
figures=$3
bump=$4
urls=$5
own_url=$6
own=--endpoints=$own_url
shift 6
alarms=$("$@" "$own" --command-timeout=15s alarm list)
case $alarms in *CORRUPT*) "$@" "$own" --command-timeout=15s alarm disarm ;; esac
case $alarms in *NOSPACE*) ;; *) exit 0 ;; esac
revision=$(tr ',{}' '\n\n\n' < "$figures" | sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p')
[ -n "$revision" ] || { echo "no revision in $figures" >&2; exit 3; }
for url in $(printf '%s\n' "$urls" | tr , ' '); do
  error=$(sh -c "$compact" runbook "$(( revision + bump ))" "$@" "--endpoints=$url" 2>&1) || { echo "$error" >&2; exit 1; }
done
sh -c "$defragment" runbook "$urls" "$@"
"$@" "$own" --command-timeout=15s alarm disarm
# A lease changes no key, but counts against the quota. So a database that is still too large raises the alarm now.
for url in $(printf '%s\n' "$urls" | tr , ' '); do
  "$@" "--endpoints=$url" --command-timeout=15s lease grant 1 > /dev/null
done
