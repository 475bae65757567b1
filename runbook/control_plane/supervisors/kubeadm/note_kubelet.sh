# Records the names in the kubelet's directory before the kubelet's first start, so that a rollback can leave them.
: from commit_file.sh commit_file

set -eu
note=$1
[ ! -e "$note" ] || exit 0
if [ -d /var/lib/kubelet ]; then ls -A /var/lib/kubelet/; fi > "$note.part"
commit_file "$note.part" "$note"
