# Arguments: saved copies, command. Runs the command only if this run has saved manifests on the host.

[ -d "$1" ] || exit 0
shift
exec "$@"
