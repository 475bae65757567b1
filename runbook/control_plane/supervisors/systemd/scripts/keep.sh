# Records whether a unit is held stopped because an earlier run has removed its member.
#
# Arguments: saved copies, unit. No rollback of this run starts such a unit. ``save.sh`` follows.
: from units.sh "${hold-}" "${unit-}" look_at

saved=$1
kept_unit=$2
look_at "$kept_unit"
if [ -e "$hold" ] && [ ! -e "$saved/.$unit.held" ]; then
  mkdir -p -m 700 -- "$saved" && touch -- "$saved/.$unit.retired" && sync -d -- "$saved" || exit 1
fi
