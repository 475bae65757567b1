# Runs a program on this machine, and ends it with its children when standard input closes.
#
# That happens whenever runbook ends, in any way.

exec 3<&0
{
  read -r _ <&3
  kill 0
} >/dev/null 2>&1 &
exec "$@" </dev/null 3<&-
