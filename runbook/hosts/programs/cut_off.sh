# Repeats a kubectl request that has timed out before, with a short timeout if the API server says that it cannot use
# etcd.
#
# Arguments: a `kubectl get --raw` that has run out of time before. Read-only. Of two equal options, kubectl takes the
# last.
: from ask_briefly.sh ask_briefly

case $("$@" --raw /readyz/etcd --request-timeout=3s 2>&1 > /dev/null) in
  *'(InternalError)'*) ask_briefly 1s "$@" ;;
  *) exec "$@" ;;
esac
