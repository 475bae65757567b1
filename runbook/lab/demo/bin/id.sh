# Stands in for id, and reports the demo's user as the root of its hosts.

[ "$*" != -u ] || exec echo 0
exec "$REAL" "$@"
