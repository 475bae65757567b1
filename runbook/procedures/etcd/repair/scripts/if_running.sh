# Arguments: etcd's client port, command. Runs the command unless nothing listens there.

if open=$(ss -Hltn sport = ":$1") && [ -z "$open" ]; then exit 0; fi
shift
exec "$@"
