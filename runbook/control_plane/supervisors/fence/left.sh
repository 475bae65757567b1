# Prints the manifests and units that are still fenced on this host.
#
# Arguments: the first three of lift.sh. Read-only.

manifests=$1
units=$2
fenced_by_run=$3
for hidden in "$manifests"/.*.fenced; do
  [ -n "$manifests" ] && [ -e "$hidden" ] || continue
  f=${hidden##*/.}
  f=${f%.fenced}
  [ -z "$fenced_by_run" ] || [ -e "$fenced_by_run/$f" ] || continue
  echo "$f is fenced"
done
for fence in "$units"/*.d/zz-runbook-fence.*; do
  [ -e "$fence" ] || continue
  directory=${fence%/*}
  unit=${directory##*/}
  unit=${unit%.d}
  [ -z "$fenced_by_run" ] || [ -e "$fenced_by_run/$unit" ] || continue
  echo "$unit is fenced"
done
