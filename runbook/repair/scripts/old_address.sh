# Prints whether this host still has its old address.
#
# Arguments: the old address or "", the note that has it otherwise, a file that exists if the run has seen the host with
# that address, and `note` to create that file. Prints `has`, `lacks`, or `lost` if the host has given it up since, and
# then the address.
: from must.sh must

export PATH="$PATH:/usr/sbin:/sbin"
given_address=$1
note=$2
seen_marker=$3
should_mark=${4-}
old=${given_address:-$(must cut -d ' ' -f 1 -- "$note")}
if must ip -o addr show | must grep -F -e " $old/" -e " $old peer" > /dev/null; then
  echo "has $old"
  [ -z "${should_mark:-}" ] || touch -- "$seen_marker"
elif [ -e "$seen_marker" ]; then
  echo "lost $old"
else
  echo "lacks $old"
fi
