# Removes the given files, and the partial copies that an interrupted upload or command has left beside them.
#
# A part of a snapshot has Secrets too.

set -eu
for f in "$@"; do
  rm -rf -- "$f" "$f".*part
done
