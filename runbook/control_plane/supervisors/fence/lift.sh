# Lifts a fence: puts the fenced manifests back in place, and lets the fenced units start again.
#
# Arguments: manifest directory or "", that of the units, the run's directory for what it has fenced or "" for all, the
# run's saved copies. A manifest that somebody has put in place meanwhile wins. A unit's drop-in keeps a name that systemd
# ignores until the unit is started, so that a repetition finds it. A unit that this run has found stopped stays so.

set -eu
manifests=$1
units=$2
fenced_by_run=$3
saved=$4
for hidden in "$manifests"/.*.fenced; do
  [ -n "$manifests" ] && [ -e "$hidden" ] || continue
  f=${hidden##*/.}
  f=${f%.fenced}
  [ -z "$fenced_by_run" ] || [ -e "$fenced_by_run/$f" ] || continue
  if [ -e "$manifests/$f" ]; then rm -f -- "$hidden"; else mv -T -- "$hidden" "$manifests/$f"; fi
  sync -d -- "$manifests"
done
for fence in "$units"/*.d/zz-runbook-fence.*; do
  [ -e "$fence" ] || continue
  directory=${fence%/*}
  unit=${directory##*/}
  unit=${unit%.d}
  [ -z "$fenced_by_run" ] || [ -e "$fenced_by_run/$unit" ] || continue
  lifted=$directory/zz-runbook-fence.lifted
  [ "$fence" = "$lifted" ] || mv -T -- "$fence" "$lifted"
  systemctl daemon-reload
  if [ -z "$fenced_by_run" ] || ! grep -qx -e inactive -e failed -- "$fenced_by_run/$unit"; then
    systemctl reset-failed -- "$unit" 2> /dev/null || :
    systemctl start --no-block -- "$unit"
  fi
  rm -f -- "$lifted"
  if rmdir -- "$directory" 2> /dev/null; then sync -d -- "$units"; else sync -d -- "$directory"; fi
done
for mark in "$saved"/.*.fenced; do
  [ -e "$mark" ] || continue
  rm -f -- "$mark"
  sync -d -- "$saved"
done
