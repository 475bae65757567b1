# Prints the host's copy of a run's journal.
#
# Arguments: run directory, name of the journal. Prints nothing for a run that has only just locked the host: the first
# copy arrives before its next command.

set -eu
cd -- "$1"
[ ! -e "$2" ] || cat -- "$2"
