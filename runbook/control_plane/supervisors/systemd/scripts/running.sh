# Checks that each of the given units has a process.
#
# Read-only. A unit has its process before it is active.
: from fact.sh fact
: from units.sh "${unit-}" look_at

for name in "$@"; do
  look_at "$name"
  [ "$(fact MainPID)" != 0 ] || { echo "$unit has no process; its state is $(fact ActiveState)"; exit 1; }
done
