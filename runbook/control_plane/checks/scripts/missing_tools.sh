# Prints those of the given programs that the host lacks.
#
# For an argument `a|b`, one of the two programs is enough.

set -f
IFS='|'
for tool in "$@"; do
  found=
  for name in $tool; do
    if command -v "$name" > /dev/null 2>&1; then found=1; fi
  done
  [ -n "$found" ] || printf '%s\n' "$tool"
done
:
