# Prints `none` if the beginning of a file can be read and has no 512 zero bytes in a row.
#
# Arguments: a file, and a length.

file=$1
length=$2
sector=$(printf '%0512d' 0)
found=$({ head -c "$length" -- "$file" || head -c 512 /dev/zero; } | { tr '0\000' '.0' || echo "$sector"; } |
  grep -a -c -F -e "$sector")
[ "$found" != 0 ] || echo none
