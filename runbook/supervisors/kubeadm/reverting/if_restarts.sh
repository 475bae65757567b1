# Saves a pod's manifest as it is now and runs a command, but only if stage.sh has marked that pod for a restart.
#
# Arguments: the text of the script that saves manifests, the manifests directory, where to save, a component, then a
# command.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

set -eu
[ -e "${3%/*}/former/$4.restarts" ] || exit 0
find_manifest "$2" "$4.yaml" "$3"
if [ -e "$2/$manifest_name" ]; then sh -c "$1" runbook "$2" "$3" "$4.yaml"; fi
shift 4
exec "$@"
