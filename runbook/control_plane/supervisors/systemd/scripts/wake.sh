# Starts those of the given units that have no process, also if systemd has given up on them or waits for its next try.
: from fact.sh fact
: from units.sh look_at

for name in "$@"; do
  look_at "$name"
  [ "$(fact MainPID)" = 0 ] || continue
  systemctl reset-failed -- "$name" 2> /dev/null
  systemctl restart --no-block -- "$name" || exit 1
done
