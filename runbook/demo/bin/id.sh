# The demo's user is the root of its hosts.

[ "$*" != -u ] || exec echo 0
exec "$REAL" "$@"
