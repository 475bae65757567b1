# Runs a command only if this run has saved manifests on the host.
#
# Arguments: saved copies, command.

[ -d "$1" ] || exit 0
shift
exec "$@"
