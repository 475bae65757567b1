# Argument: unit. Read-only. Prints how its last process ended, as crictl would for a container, a line ``----``, and
# the end of that process's log. systemd's code 1 is an exit; the others are signals.
# shellcheck disable=SC2034 # `fact` reads `facts`

facts=$(systemctl show -p ExecMainPID -p ExecMainCode -p ExecMainStatus -p Result -- "$1") || exit 3
code=$(fact ExecMainStatus) reason=
case $(fact ExecMainCode) in 2 | 3) code=$((code + 128)) ;; esac
[ "$(fact Result)" != oom-kill ] || reason=OOMKilled
printf '{"status": {"exitCode": %s, "reason": "%s"}}\n----\n' "${code:-0}" "$reason"
journalctl -q --no-pager -b -o cat -n 5000 "_SYSTEMD_UNIT=$1" "_PID=$(fact ExecMainPID)" 2> /dev/null
