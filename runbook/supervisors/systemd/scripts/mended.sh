# Arguments: unit, WAL directory. Read-only. Without a log, nothing may start, so nothing is to be mended.
# shellcheck disable=SC2154 # units.sh sets `unit` and `hold`

ls "$2"/*.wal > /dev/null 2>&1 || exit 0
look_at "$1"
[ ! -e "$hold" ] || { echo "$hold keeps $unit from starting"; exit 1; }
[ "$(settings | edited "")" = "$(settings)" ] || { echo "$unit has force-new-cluster"; exit 1; }
