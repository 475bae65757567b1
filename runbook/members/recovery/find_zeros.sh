# Prints `none` if the beginning of a file can be read and has no 512 zero bytes in a row.
#
# Arguments: a file, and a length.

sector=$(printf '%0512d' 0)
found=$({ head -c "$2" -- "$1" || head -c 512 /dev/zero; } | { tr '0\000' '.0' || echo "$sector"; } |
  grep -a -c -F -e "$sector")
[ "$found" != 0 ] || echo none
