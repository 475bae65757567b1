# Gives each unit a drop-in that keeps it from starting, even after a reboot.
#
# Arguments: saved copies, generation directory, run, seconds until SIGKILL, time limit, units. ``UNIT.was`` in the
# generation's directory has the state in which this generation first found the unit. ``.UNIT.dependents`` among the
# saved copies lists the running units that systemd stops together with the unit. ``end_units.sh`` follows.
# A member that hangs (``etcd-silent``) would use all of its grace period, so it gets a short one.
: from fact.sh fact
: from units.sh "${hold-}" "${unit-}" "${units-}" changed is_down look_at put unchanged
: for end_units.sh "${grace-}" "${limit-}"

saved=$1 marks=$2 run=$3 grace=$4 limit=$5
shift 5
if [ -e "${saved%/*}/etcd-silent" ] && [ "$grace" -gt 3 ]; then grace=3; fi
# Prints the running units that depend on this one, directly or through others. The plan's own units are left out.
running_dependents() (
  seen=" $1 "
  while [ $# != 0 ]; do
    look_at "$1"
    shift
    for dependent in $(fact RequiredBy) $(fact BoundBy) $(fact ConsistsOf); do
      case $seen in *" $dependent "*) continue ;; esac
      seen="$seen$dependent "
      look_at "$dependent"
      if [ -e "$saved/$dependent" ] || is_down; then continue; fi
      printf '%s\n' "$dependent"
      set -- "$@" "$dependent"
    done
  done
)
reload=
for name in "$@"; do
  look_at "$name"
  state=held
  if [ ! -e "$saved/.$unit.held" ]; then
    unchanged || { changed >&2; exit 1; }
    state=$(fact ActiveState)
    dependents=$(running_dependents "$unit") || exit 1
    if [ -n "$dependents" ]; then
      printf '%s\n' "$dependents" | put "$saved/.$unit.dependents" || exit 1
    fi
  fi
  [ -e "$marks/$unit.was" ] || echo "$state" | put "$marks/$unit.was" || exit 1
  if [ ! -e "$saved/.$unit.held" ]; then
    printf '%s\n' "# The run $run of runbook keeps this unit stopped. \`runbook resume\` or \`runbook rollback\` starts it." \
      '[Unit]' "ConditionPathExists=!$hold" | put "$saved/.$unit.held" || exit 1
  fi
  if [ ! -d "${hold%/*}" ]; then
    touch -- "$saved/.$unit.made" && sync -d -- "$saved" && mkdir -m 755 -- "${hold%/*}" || exit 1
  fi
  if [ ! -e "$hold" ]; then
    put "$hold" < "$saved/.$unit.held" && sync -d -- "$units" || exit 1
  fi
  case " $(fact DropInPaths) " in *" $hold "*) ;; *) reload=yes ;; esac
done
[ -z "$reload" ] || systemctl daemon-reload || exit 1
