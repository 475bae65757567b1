# Gives each unit a drop-in that keeps it from starting on a fenced host, and records the state that the unit had.
#
# Arguments: the run's directory for what it fences, seconds until SIGKILL, time limit, units. ``end_units.sh`` follows.
# shellcheck disable=SC2016 # the `$` in single quotes is not meant for this shell
: from fact.sh fact
: from units.sh "${fence-}" "${unit-}" "${units-}" look_at put
: for end_units.sh "${grace-}" "${limit-}"

ours=$1 grace=$2 limit=$3
shift 3
for name in "$@"; do
  shift
  look_at "$name"
  [ "$(fact LoadState)" = loaded ] || continue
  # Lifting a fence starts the unit, so a keepalived that is only installed gets none.
  case $name,$(fact ActiveState),$(fact UnitFileState) in keepalived.service,inactive,disabled) continue ;; esac
  set -- "$@" "$name"
  [ ! -e "$fence" ] || continue
  mkdir -p -m 700 -- "$ours" && mkdir -p -m 755 -- "${fence%/*}" && sync -d -- "${ours%/*}" "$units" || exit 1
  fact ActiveState | put "$ours/$unit" || exit 1
  printf '%s\n' '# runbook has fenced this host, which has the wrong data. `runbook triage` shows how it can join again.' \
    '[Unit]' "ConditionPathExists=!$fence" | put "$fence" || exit 1
done
[ $# != 0 ] || exit 0
systemctl daemon-reload || exit 1
