# Checks that none of the given files exists, not even as a partial copy.
#
# Read-only. An upload or a command that was cut off leaves FILE.part or FILE.WORD.part.

set -u
for f in "$@"; do
  for left in "$f" "$f".*part; do
    [ ! -e "$left" ] || { echo "$left is still there"; exit 1; }
  done
done
