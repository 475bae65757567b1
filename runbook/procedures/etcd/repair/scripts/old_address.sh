# Prints whether this host still has its old address.
#
# Arguments: the old address or "", the note that has it otherwise, a file that exists if the run has seen the host with
# that address, and `note` to create that file. Prints `has`, `lacks`, or `lost` if the host has given it up since, and
# then the address.

export PATH="$PATH:/usr/sbin:/sbin"
old=${1:-$(must cut -d ' ' -f 1 -- "$2")}
if must ip -o addr show | must grep -F -e " $old/" -e " $old peer" > /dev/null; then
  echo "has $old"
  [ -z "${4:-}" ] || touch -- "$3"
elif [ -e "$3" ]; then
  echo "lost $old"
else
  echo "lacks $old"
fi
