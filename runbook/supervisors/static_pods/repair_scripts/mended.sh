# Arguments: etcd.yaml, etcd's configuration file or "", WAL directory, the members that an etcd without a log must join
# or "". Prints a line with these members if there is no log, then the file with etcd's settings. Without a log and
# without members, nothing may start, so it prints nothing. Read-only.

[ -e "$1" ] || [ ! -e "${1%/*}/.etcd.yaml.fenced" ] || set -- "${1%/*}/.etcd.yaml.fenced" "$2" "$3" "$4"
members=
for log in "$3"/*.wal; do break; done
if [ ! -e "$log" ]; then
  [ -n "$4" ] || exit 0
  members=$4
fi
[ -f "$1" ] || { echo "$1 is missing"; exit 1; }
printf '%s\n' "$members"
cat -- "${2:-$1}"
