# Checks that the snapshot was restored completely into its hidden directory.
#
# Arguments: generation directory, data directory, WAL directory or "", tag, SHA-256. Read-only.

set -u
grep -qxF -- "$5" "$1/restored" 2>/dev/null || { echo "the restore was not completed"; exit 1; }
[ -d "$2/.$4.restored/member/snap" ] || { echo "$2/.$4.restored/member/snap is missing"; exit 1; }
wal=$2/.$4.restored/member/wal
if [ -n "$3" ]; then wal=$3/.$4.restored; fi
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal"; exit 1; }
