# Runs a read-only kubectl command, and retries it for some seconds while the API server answers Forbidden.
#
# Arguments: seconds, kubectl command; read-only. For up to two seconds after it becomes ready, an API server answers
# 403 to everything, because its RBAC caches are still loading. The script retries a 403 for that many seconds, then
# reports it. A script around this one may set other seconds in the environment.

set -u
seconds=$1
IFS=. read -r now _ < /proc/uptime
until=$(( now + ${RUNBOOK_ALLOWED_WITHIN:-$seconds} ))
shift
exec 3>&1
while :; do
  code=0
  said=$("$@" 2>&1 >&3 3>&-) || code=$?
  [ "$code" -ne 0 ] || break
  case $said in *'(Forbidden)'*) ;; *) break ;; esac
  [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || break
  sleep 0.3
done
[ -z "$said" ] || printf '%s\n' "$said" >&2
exit "$code"
