# Saves the snapshot's revision and size and, if etcd runs, etcd's status, in the run's directory.
#
# Arguments: etcdutl, generation directory, etcdctl command. The status is a lower bound of etcd's last revision. The
# outage needs both, so their directory is synced too. The figures are written last: they mark the step as done, and
# after that the status would not be saved any more.
: from commit_file.sh commit_file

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
