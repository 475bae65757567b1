# Prints the manifests and units that are still fenced on this host.
#
# Arguments: the first three of lift.sh. Read-only.

for hidden in "$1"/.*.fenced; do
  [ -n "$1" ] && [ -e "$hidden" ] || continue
  f=${hidden##*/.}
  f=${f%.fenced}
  [ -z "$3" ] || [ -e "$3/$f" ] || continue
  echo "$f is fenced"
done
for fence in "$2"/*.d/zz-runbook-fence.*; do
  [ -e "$fence" ] || continue
  directory=${fence%/*}
  unit=${directory##*/}
  unit=${unit%.d}
  [ -z "$3" ] || [ -e "$3/$unit" ] || continue
  echo "$unit is fenced"
done
