# Stops the units, waits for their end, and kills those that take too long.
#
# The units are the arguments. The script before sets `grace`, the seconds until SIGKILL, and `limit`.
# shellcheck disable=SC2086 # some variables hold several words, and are split on purpose
: from callers "${grace-}" "${limit-}"

now() { cut -d . -f 1 /proc/uptime; }
systemctl stop --no-block -- "$@" || exit 1
begun=$(now)
killed=
while :; do
  left=
  for name in "$@"; do
    case $(systemctl is-active -- "$name") in inactive | failed) ;; *) left="$left $name" ;; esac
  done
  [ -n "$left" ] || exit 0
  waited=$(($(now) - begun))
  [ "$waited" -le "$limit" ] || { echo "not stopped after $limit s:$left" >&2; exit 1; }
  if [ "$waited" -ge "$grace" ] && [ -z "$killed" ]; then
    killed=yes
    systemctl kill -s SIGKILL -- $left 2> /dev/null
  fi
  sleep 0.1
done
