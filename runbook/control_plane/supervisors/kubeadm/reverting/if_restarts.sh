# Saves a pod's manifest as it is now and runs a command, but only if stage.sh has marked that pod for a restart.
#
# Arguments: the text of the script that saves manifests, the manifests directory, where to save, a component, then a
# command.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
save=$1
manifests=$2
saved=$3
component=$4
[ -e "${saved%/*}/former/$component.restarts" ] || exit 0
find_manifest "$manifests" "$component.yaml" "$saved"
if [ -e "$manifests/$manifest_name" ]; then sh -c "$save" runbook "$manifests" "$saved" "$component.yaml"; fi
shift 4
exec "$@"
