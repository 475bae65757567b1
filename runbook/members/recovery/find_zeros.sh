# Arguments: a file, and a length. Prints `none` if all these bytes were read, and no 512 in a row are zero.

sector=$(printf '%0512d' 0)
found=$({ head -c "$2" -- "$1" || head -c 512 /dev/zero; } | { tr '0\000' '.0' || echo "$sector"; } |
  grep -a -c -F -e "$sector")
[ "$found" != 0 ] || echo none
