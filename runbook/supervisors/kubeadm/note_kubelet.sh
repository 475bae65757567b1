# Argument: a file for the names in the kubelet's directory, as they were before its first start.

set -eu
[ ! -e "$1" ] || exit 0
if [ -d /var/lib/kubelet ]; then ls -A /var/lib/kubelet/; fi > "$1.part"
commit_file "$1.part" "$1"
