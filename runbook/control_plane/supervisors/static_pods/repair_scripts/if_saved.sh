# Runs a command only if this run has saved manifests on the host.
#
# Arguments: saved copies, command.

saved=$1
[ -d "$saved" ] || exit 0
shift
exec "$@"
