# Argument: unit. Read-only. Prints the end of its log if it has no process.

look_at "$1"
[ "$(fact MainPID)" != 0 ] || journalctl -q --no-pager -o cat -n 6 "_SYSTEMD_UNIT=$1" 2> /dev/null | cut -c 1-400
