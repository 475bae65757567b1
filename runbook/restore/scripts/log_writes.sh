# Prints `written` if etcd's write-ahead log has a write to Kubernetes' keys after the given position.
#
# Arguments: WAL directory, a pattern for such keys, then the words of ``log_position.sh``. Read-only. An expired lease,
# an election and a compaction name no key.
: from must.sh must

set -u
export LC_ALL=C
wal=$1
pattern=$2
shift 2
for file in "$wal"/*.wal; do
  [ -f "$file" ] || continue
  known=${file##*/}:$(must stat -L -c %i -- "$file"):
  skipped=0
  for position in "$@"; do
    case $position in "$known"*) skipped=${position#"$known"} ;; esac
  done
  case $skipped in '' | *[!0-9]*) continue ;; esac
  lines=$(must tr -d '\000' < "$file" | must tail -c "+$((skipped + 1))" | must grep -acE "$pattern")
  if [ "$lines" != 0 ]; then
    echo written
    exit 0
  fi
done
