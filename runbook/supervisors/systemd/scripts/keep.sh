# Arguments: saved copies, unit. Notes if the unit is held since an earlier run has removed its member: then no rollback
# of this run starts it. ``save.sh`` follows.
# shellcheck disable=SC2154 # units.sh sets `unit` and `hold`

look_at "$2"
if [ -e "$hold" ] && [ ! -e "$1/.$unit.held" ]; then
  mkdir -p -m 700 -- "$1" && touch -- "$1/.$unit.retired" && sync -d -- "$1" || exit 1
fi
