# Deletes directories that `runbook finish` has kept.
#
# Arguments: the directories. It needs no free space.

set -eu
for directory in "$@"; do
  # The data goes first, so that the marker still shows the directory after an interruption. A link is not
  # followed: the strategy new-directory leaves one, but then its target is among the arguments too.
  [ -L "$directory" ] || rm -rf -- "${directory:?}/member"
  rm -rf -- "$directory"
  sync -d -- "${directory%/*}/"
done
