# Runs a read-only kubectl command, with a short timeout if the API server has no connection to etcd.
#
# Arguments: a filter of ``ss`` for the sockets of etcd's clients, the API server's port, then a kubectl command.
# Read-only. An API server without etcd accepts requests, and lets them wait until their time is over. If no member
# listens on this host, and nothing here is connected to one, the request gets one second, which is enough for its cache.
#
# An API server opens its port before it connects to etcd, but accepts connections only afterwards (CreateListener in
# options/serving.go, and NonBlockingRunWithContext). From then on, it is always connected to itself. So if all
# connections still wait in the kernel's queue, where they have no inode, it has never served, and has no cache.
: from ask_briefly.sh ask_briefly

of_etcd=$1 port=$2
shift 2
sockets=$(ss -Htn state listening state established "$of_etcd" 2> /dev/null) && [ -z "$sockets" ] || exec "$@"
export GOMAXPROCS=1 # kubectl starts with less CPU time, and has little else to do
limit=1s
case $(ss -Htne state established state close-wait "sport = :$port" 2> /dev/null) in
  *' ino:'[1-9]*) ;;
  *' ino:0'*) limit=50ms ;;
esac
ask_briefly "$limit" "$@"
