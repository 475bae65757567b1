# Runs the command of a custom step in a process group of its own, which ends at the time limit or on request.
#
# A watcher in that group ends it at the time limit, or once the file $stop names a later epoch. It signals its own
# group, so no process ID is stored, and none can be mistaken. The watcher holds the flock too: nothing else starts
# until the group is gone.

pipe=$1 limit=$2 kill=$3 stop=$4 epoch=$5
shift 5
(
  ending=
  trap 'ending=yes' TERM
  while [ -z "$ending" ] && kill -0 $$; do
    if [ -f "$stop" ] && read -r asking <"$stop" && [ "$asking" -gt "$epoch" ]; then
      kill -s TERM 0
    else
      sleep 0.2 || sleep 1
    fi
  done
  if [ -n "$ending" ]; then
    trap '' TERM
    sleep 2
    kill -s KILL 0
  fi
) >/dev/null 2>&1 &
exec timeout -k "$kill" "$limit" /bin/sh -c 'exec 9>&-; exec "$@"' sh "$@" >"$pipe" 2>&1
