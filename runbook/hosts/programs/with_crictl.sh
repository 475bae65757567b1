# Runs a command so that it finds the uploaded crictl if the host has none.
#
# Arguments: the directory with the uploaded crictl, then a command.

uploads=$1
PATH=$PATH:$uploads
shift
exec "$@"
