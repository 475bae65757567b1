# Deletes directories that `runbook finish` has kept.
#
# Arguments: the directories. It needs no free space.

set -eu
for directory in "$@"; do
  # The data goes first, so that the marker still shows the directory after an interruption.
  rm -rf -- "${directory:?}/member"
  rm -rf -- "$directory"
  sync -d -- "${directory%/*}/"
done
