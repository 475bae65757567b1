# Prints the last warnings and errors in the log of a Kubernetes component.
#
# Arguments: seconds to wait, then a command that prints a log. Read-only.

[ "$1" = 0 ] || sleep "$1"
shift
must "$@" 2>&1 | must grep -a -E '^[EW][0-9]{4} ' | must tail -n 60 | cut -c 1-1000
