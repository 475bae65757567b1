# Runs a command so that it finds the uploaded crictl if the host has none.
#
# Arguments: the directory with the uploaded crictl, then a command.

PATH=$PATH:$1
shift
exec "$@"
