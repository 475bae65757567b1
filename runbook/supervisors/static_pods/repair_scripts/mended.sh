# Arguments: etcd.yaml, etcd's configuration file or "", WAL directory. Read-only. Without a log, nothing may start.

ls "$3"/*.wal > /dev/null 2>&1 || exit 0
[ -f "$1" ] || { echo "$1 is missing"; exit 1; }
if [ -n "$2" ]; then file=$2 form=config; else file=$1 form=manifest; fi
[ "$(edited "$file" "$form" "")" = "$(cat -- "$file")" ] || { echo "$file has force-new-cluster"; exit 1; }
