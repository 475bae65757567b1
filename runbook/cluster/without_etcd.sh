# Arguments: the client ports of all members, then a kubectl command. Read-only. An API server without etcd accepts
# requests, and lets them wait until their time is over. If no member listens on this host, and nothing here is connected
# to one, the request gets one second.

filter=
for port in $1; do filter="${filter:+$filter or }sport = :$port or dport = :$port"; done
shift
if sockets=$(ss -Htn state listening state established "( $filter )" 2> /dev/null) && [ -z "$sockets" ]; then
  exec "$@" --request-timeout=1s
fi
exec "$@"
