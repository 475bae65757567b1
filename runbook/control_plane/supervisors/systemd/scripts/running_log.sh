# Prints the end of what a unit's running process has logged.
: from fact.sh fact
: from units.sh look_at

name=$1
lines=$2
look_at "$name"
[ "$(fact MainPID)" = 0 ] || journalctl -q --no-pager -b -o cat -n "$lines" "_SYSTEMD_UNIT=$name" "_PID=$(fact MainPID)"
