# Stands in for stat, and reports root as the owner of the directories above the workspace.
#
# The demo's user is the root of its hosts.

if [ "${1-} ${2-} ${3-}" = '-L -c %u %g %a %n' ]; then
  shift 3
  exec "$REAL" -L -c '0 0 %a %n' "$@"
fi
exec "$REAL" "$@"
