# Prints the directories that `runbook finish` has kept on this host, each with its age in seconds.
#
# Arguments: the workspace, then the directories in which runs keep hidden directories. Read-only.
: from name_hidden_directories.sh "${kept_marker-}"

set -u
workspace=$1
shift
now=$(date +%s) || exit 1
for place in "$@"; do
  for marker in "$place"/.*-*/"$kept_marker"; do
    [ -e "$marker" ] || continue
    since=$(stat -c %Y -- "$marker") || exit 1
    echo "$(( now - since )) ${marker%/*}"
  done
done
for manifests in "$workspace"/*.manifests; do
  [ -d "$manifests" ] || continue
  since=$(stat -c %Y -- "$manifests") || exit 1
  echo "$(( now - since )) $manifests"
done
