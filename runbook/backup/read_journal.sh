# Prints the host's copy of a run's journal.
#
# Arguments: run directory, name of the journal. Prints nothing for a run that has only just locked the host: the first
# copy arrives before its next command.

set -eu
run_dir=$1
journal=$2
cd -- "$run_dir"
[ ! -e "$journal" ] || cat -- "$journal"
