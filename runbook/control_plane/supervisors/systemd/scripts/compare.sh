# Checks that the units' files are the same as their saved copies.
#
# Arguments: saved copies; `enabled`, `present` or `unchanged`; units. Read-only. Except with `unchanged`, the unit must
# not be held; with `enabled`, the copy must exist.
: from units.sh "${hold-}" "${unit-}" changed look_at unchanged

saved=$1
wanted=$2
shift 2
for name in "$@"; do
  look_at "$name"
  if [ "$wanted" != unchanged ]; then
    [ ! -e "$hold" ] || { echo "$hold keeps $unit from starting"; exit 1; }
    [ ! -e "$saved/.$unit.held" ] || { echo "this run has stopped $unit, and not started it again"; exit 1; }
  fi
  if [ -e "$saved/$unit" ]; then
    unchanged || { changed; exit 1; }
  elif [ "$wanted" = enabled ]; then
    echo "the saved copy $saved/$unit is missing"
    exit 1
  fi
done
