# Stands in for ls, and lists only the demo host's own processes in /proc.
#
# The host's processes are those that name its directory. An etcdutl elsewhere on the machine must not block the run.

[ "$*" = /proc ] || exec "$REAL" "$@"
grep -l -s -F -e "$RUNBOOK_HOST_ROOT/" /proc/[0-9]*/cmdline | cut -d / -f 3
