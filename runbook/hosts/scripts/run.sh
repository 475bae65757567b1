# Starts a command detached from the connection, or finds it again, and waits for its end.
: from guard.sh answer await_flock busy claim enter intend owned report tails
: from remote_script.py "${wait-}"

key=$1 intent=$2 runner=$3 limit=$4 kill=$5
shift 5
enter 95
f=commands/$key
boot=
{ read -r boot </proc/sys/kernel/random/boot_id; } 2>/dev/null
[ ! -e "$f.rc" ] || report
if await_flock "$wait"; then
  [ ! -e "$f.rc" ] || report
  if [ ! -e "$f.intent" ]; then
    claim
    owned
    printf '%s\n' "$boot" >running.boot
    intend "$intent"
    printf '%s\n' "$key" >running
    setsid /bin/sh -c "$runner" runner "$f" "$limit" "$kill" "$@" </dev/null >"$f.out" 2>"$f.err" &
  fi
elif [ ! -e "$f.intent" ]; then
  busy
fi
# Our command has the flock now, whether it was started here or earlier. We get the flock when the command ends. Release
# it at once: another start would take it for a running command.
exec 9>&-
await_flock 2147483647
exec 9>&-
[ ! -e "$f.rc" ] || report
tails
# A start that was prevented has never run, so no reboot has ended it.
first=
read -r first <"$f.intent"
[ "$first" != '{"void": true}' ] || answer lost
# A power cut may have emptied running.boot. That is a reboot too.
boot_at_start=
{ read -r boot_at_start <running.boot; } 2>/dev/null
[ "$boot_at_start" = "$boot" ] || answer rebooted
answer lost
