# Records the names in the kubelet's directory before the kubelet's first start, so that a rollback can leave them.

set -eu
[ ! -e "$1" ] || exit 0
if [ -d /var/lib/kubelet ]; then ls -A /var/lib/kubelet/; fi > "$1.part"
commit_file "$1.part" "$1"
