# Prints a unit's state, and the errors of its last process.
#
# Arguments: a unit, and `log` to read the log of a running process too. Read-only. A line `----` stands between the
# two.
#
# A unit in a crash loop is active between each start and its exit. So a young process is watched until it has ended or
# grown up, and one that systemd has restarted by itself gets longer.
: from fact.sh fact
: from must.sh no_answer
: from telling.sh telling

unit=$1
with_log=${2-}
show() {
  shown_unit=$1
  facts=$(systemctl show -p LoadState -p ActiveState -p UnitFileState -p WantedBy -p RequiredBy -p TriggeredBy \
    -p DropInPaths -p MainPID -p NRestarts -p ExecMainPID -p ExecMainCode -p ExecMainStatus -p Result \
    -p ExecStartPre -p Requires -p BindsTo -- "$shown_unit") || exit 3
}
# Prints the age of the process in seconds, and its state; nothing if it has ended.
process() {
  awk 'NR == 1 { up = $1; next } { sub(/.*\) /, "") } $1 != "Z" { age = int(up - $20 / 100); print (age > 0 ? age : 0), $1 }' \
    /proc/uptime "/proc/$pid/stat" 2> /dev/null || [ ! -e "/proc/$pid" ] || no_answer awk
}

# Prints why systemd does not get as far as the program: a command before it has failed, or a unit that it requires.
obstacle() {
  blocked_unit=$1
  if [ "$(fact ActiveState)" != inactive ]; then
    fact ExecStartPre | grep -v 'status=0' |
      sed -n 's/.* argv\[\]=\(.*\) ; ignore_errors=no .* status=\([^ ]*\) }$/Obstacle=ExecStartPre=\1 fails with status \2/p'
  elif journalctl -q --no-pager -b -o cat -n 2 -u "$blocked_unit" 2> /dev/null |
    grep -q "failed with result 'dependency'"; then
    for other in $(fact Requires) $(fact BindsTo); do
      ! systemctl -q is-failed -- "$other" || printf 'Obstacle=it requires %s, which has failed\n' "$other"
    done
  fi
}

show "$unit"
pid=$(fact MainPID) seen='' tries=40
case $(fact NRestarts) in 0 | '') grown=2 ;; *) grown=8 ;; esac
if [ "${pid:-0}" = 0 ]; then
  pid=$(fact ExecMainPID)
  obstacle "$unit"
else
  while seen=$(process) && [ -n "$seen" ] && [ "${seen% *}" -lt "$grown" ] && [ "$((tries -= 1))" -gt 0 ]; do sleep 0.2; done
  [ -n "$seen" ] || { sleep 0.2; show "$unit"; }
fi
printf '%s\nProcess=%s\n----\n' "$facts" "$seen"
[ -z "$seen" ] || [ "$with_log" = log ] || exit 0
# A shell may wait for the program, which has then written the unit's last line.
case $(systemctl show -p ExecStart -- "$unit") in *sh\ -*c\ *)
  last=$(journalctl -q -b -o export -n 1 "_SYSTEMD_UNIT=$unit" 2> /dev/null | sed -n 's/^_PID=//p')
  pid=${last:-$pid}
esac
if [ -n "$seen" ]; then
  journalctl -q --no-pager -b -o cat -n 500 --since=-60s "_SYSTEMD_UNIT=$unit" "_PID=$pid" 2> /dev/null | telling
elif [ "$(fact LoadState)" = loaded ]; then
  # Without a word of the process, systemd may say why it could not start it.
  journalctl -q --no-pager -b -o cat -n 5000 "_SYSTEMD_UNIT=$unit" "_PID=$pid" 2> /dev/null | telling | grep -a . ||
    journalctl -q --no-pager -b -o cat -n 8 -u "$unit" 2> /dev/null |
      grep -a -E ': Failed (to|at) |: Control process exited'
fi
:
