# Arguments: etcd.yaml, etcd's configuration file or "", WAL directory, the members that an etcd without a log must join
# or "". Read-only. Without a log and without these members, nothing may start.

[ -e "$1" ] || [ ! -e "${1%/*}/.etcd.yaml.fenced" ] || set -- "${1%/*}/.etcd.yaml.fenced" "$2" "$3" "$4"
members=
if ! ls "$3"/*.wal > /dev/null 2>&1; then
  [ -n "$4" ] || exit 0
  members=$4
fi
[ -f "$1" ] || { echo "$1 is missing"; exit 1; }
if [ -n "$2" ]; then file=$2 form=config; else file=$1 form=manifest; fi
if [ -n "$members" ] && [ -z "$2" ] && grep -Eq '^[^#]*(-config-file|ETCD_CONFIG_FILE)' -- "$1"; then
  echo "etcd has a configuration file, which the plan does not name as configFile"
  exit 1
fi
if [ -n "$members" ] && ! grep -Eq '^[^#]*initial-cluster-state.*existing' -- "$file"; then
  echo "$file lets etcd start an empty cluster: it needs initial-cluster-state=existing"
  exit 1
fi
[ "$(edited "$file" "$form" "$members")" != "$(cat -- "$file")" ] || exit 0
echo "$file ${members:+lets etcd start an empty cluster, or }has force-new-cluster"
exit 1
