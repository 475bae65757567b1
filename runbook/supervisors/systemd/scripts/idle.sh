# Arguments: units. Read-only. Prints those without a process.

for name in "$@"; do
  look_at "$name"
  [ "$(fact MainPID)" != 0 ] || printf '%s\n' "$name"
done
