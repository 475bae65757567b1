# Arguments: etcdutl, generation directory, etcdctl command. Saves the snapshot's figures and, if etcd runs, its status,
# which is a lower bound of its last revision. The outage needs both, so their directory is synced too. The figures are
# written last: they mark the step as done, and after that the status would not be saved any more.

set -eu
etcdutl=$1
dir=$2
shift 2
if "$@" > "$dir/living.json.part"; then
  commit_file "$dir/living.json.part" "$dir/living.json"
fi
rm -f -- "$dir/living.json.part"
"$etcdutl" snapshot status "$dir/snapshot.db" -w json > "$dir/snapshot.json.part"
commit_file "$dir/snapshot.json.part" "$dir/snapshot.json"
