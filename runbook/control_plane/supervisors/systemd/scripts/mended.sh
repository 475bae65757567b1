# Checks that etcd's unit may start and has no force-new-cluster, and prints etcd's configuration file.
#
# Arguments: unit, WAL directory. Read-only. Without a log, nothing may start, so nothing is to be mended.
: from edited.sh edited
: from units.sh "${hold-}" "${unit-}" config_file look_at own_text

name=$1
wal=$2
for log in "$wal"/*.wal; do [ -e "$log" ] || exit 0; done
look_at "$name"
[ ! -e "$hold" ] || { echo "$hold keeps $unit from starting"; exit 1; }
[ "$(own_text | edited "")" = "$(own_text)" ] || { echo "$unit has force-new-cluster"; exit 1; }
file=$(config_file)
[ -z "$file" ] || cat -- "$file"
