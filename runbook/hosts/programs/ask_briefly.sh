# Defines `ask_briefly LIMIT KUBECTL...`, which puts a question to an API server that is known to have no usable etcd.
#
# The limit is for one request. If the server's cache is not ready, it answers a listing with 429 and a Retry-After of up
# to 30 seconds (calculateRetryAfterForUnreadyCache), and `kubectl get --raw` obeys that ten times. So the whole command
# has a limit too. The exit code 69 says that a longer wait is of no use. Such a server cannot load its roles either, so
# a forbidden request is not repeated.

ask_briefly() {
  brief_limit=$1
  shift
  RUNBOOK_ALLOWED_WITHIN=0 timeout "$((4 * ${RUNBOOK_TIME_SCALE:-1}))" "$@" "--request-timeout=$brief_limit"
  brief_code=$?
  [ "$brief_code" = 124 ] || return "$brief_code"
  echo 'the request timed out, because the API server has no usable etcd' >&2
  return 69
}
