# Stands in for timeout, and moves the system paths among its arguments below the demo host's directory.
#
# Every command of the engine starts through timeout. Paths that no plan can set, such as the lock's, are its arguments.

for word; do
  shift
  case $word in
    "${RUNBOOK_HOST_ROOT%/*}"/*) ;;
    /etc/* | /var/* | /opt/* | /run/*) word=$RUNBOOK_HOST_ROOT$word ;;
  esac
  set -- "$@" "$word"
done
exec "$REAL" "$@"
