# Checks that etcd's unit may start and has no force-new-cluster, and prints etcd's configuration file.
#
# Arguments: unit, WAL directory. Read-only. Without a log, nothing may start, so nothing is to be mended.
# shellcheck disable=SC2154 # units.sh sets `unit` and `hold`

for log in "$2"/*.wal; do [ -e "$log" ] || exit 0; done
look_at "$1"
[ ! -e "$hold" ] || { echo "$hold keeps $unit from starting"; exit 1; }
[ "$(own_text | edited "")" = "$(own_text)" ] || { echo "$unit has force-new-cluster"; exit 1; }
file=$(config_file)
[ -z "$file" ] || cat -- "$file"
