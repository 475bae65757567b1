# Prints the end of what a unit's running process has logged.

look_at "$1"
[ "$(fact MainPID)" = 0 ] || journalctl -q --no-pager -b -o cat -n "$2" "_SYSTEMD_UNIT=$1" "_PID=$(fact MainPID)"
