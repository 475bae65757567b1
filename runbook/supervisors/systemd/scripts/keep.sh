# Records whether a unit is held stopped because an earlier run has removed its member.
#
# Arguments: saved copies, unit. No rollback of this run starts such a unit. ``save.sh`` follows.
# shellcheck disable=SC2154 # units.sh sets `unit` and `hold`

look_at "$2"
if [ -e "$hold" ] && [ ! -e "$1/.$unit.held" ]; then
  mkdir -p -m 700 -- "$1" && touch -- "$1/.$unit.retired" && sync -d -- "$1" || exit 1
fi
