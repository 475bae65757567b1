# Sends an object to the API server as a dry run, which stores nothing.
#
# Arguments: an object, then a kubectl command that sends its input as a dry run.

object=$1
shift
printf '%s\n' "$object" | "$@" > /dev/null
