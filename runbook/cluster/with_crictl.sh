# Arguments: the directory with the uploaded crictl, then a command. The host's own crictl comes first.

PATH=$PATH:$1
shift
exec "$@"
