# Lifts a fence: puts the fenced manifests back in place, and lets the fenced units start again.
#
# Arguments: manifest directory or "", that of the units, the run's directory for what it has fenced or "" for all, the
# run's saved copies. A manifest that somebody has put in place meanwhile wins. A unit's drop-in keeps a name that systemd
# ignores until the unit is started, so that a repetition finds it. A unit that this run has found stopped stays so.

set -eu
for hidden in "$1"/.*.fenced; do
  [ -n "$1" ] && [ -e "$hidden" ] || continue
  f=${hidden##*/.}
  f=${f%.fenced}
  [ -z "$3" ] || [ -e "$3/$f" ] || continue
  if [ -e "$1/$f" ]; then rm -f -- "$hidden"; else mv -T -- "$hidden" "$1/$f"; fi
  sync -d -- "$1"
done
for fence in "$2"/*.d/zz-runbook-fence.*; do
  [ -e "$fence" ] || continue
  directory=${fence%/*}
  unit=${directory##*/}
  unit=${unit%.d}
  [ -z "$3" ] || [ -e "$3/$unit" ] || continue
  lifted=$directory/zz-runbook-fence.lifted
  [ "$fence" = "$lifted" ] || mv -T -- "$fence" "$lifted"
  systemctl daemon-reload
  if [ -z "$3" ] || ! grep -qx -e inactive -e failed -- "$3/$unit"; then
    systemctl reset-failed -- "$unit" 2> /dev/null || :
    systemctl start --no-block -- "$unit"
  fi
  rm -f -- "$lifted"
  if rmdir -- "$directory" 2> /dev/null; then sync -d -- "$2"; else sync -d -- "$directory"; fi
done
for mark in "$4"/.*.fenced; do
  [ -e "$mark" ] || continue
  rm -f -- "$mark"
  sync -d -- "$4"
done
