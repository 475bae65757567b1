# Checks that this run's hidden directories are gone, and also the run's own directory if one is given.
#
# Arguments: run directory or "", data directory, WAL directory or "", run, the data directory's parent or "".
# Read-only.

set -u
if [ -n "$1" ]; then
  [ ! -e "$1" ] || { echo "$1 is still there"; exit 1; }
fi
for dir in "$2" "$3" "$5"; do
  if [ -n "$dir" ]; then
    for child in "$dir/.$4".*; do
      [ ! -e "$child" ] || { echo "$child is still there"; exit 1; }
    done
  fi
done
