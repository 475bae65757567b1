# Prints the last warnings and errors in the log of a Kubernetes component.
#
# Arguments: seconds to wait, then a command that prints a log. Read-only.
: from must.sh must

seconds=$1
[ "$seconds" = 0 ] || sleep "$seconds"
shift
must "$@" 2>&1 | must grep -a -E '^[EW][0-9]{4} ' | must tail -n 60 | cut -c 1-1000
