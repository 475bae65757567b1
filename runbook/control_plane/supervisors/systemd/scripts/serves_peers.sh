# Checks that this host's etcd answers on its peer port.
#
# Arguments: the member's peer port, and its address with that port. Read-only. etcd opens the port early, but answers
# a handshake only once it serves its peers.

port=$1
address=$2
[ -n "$(ss -Hltn sport = ":$port")" ] || { echo "nothing listens on port $port"; exit 1; }
timeout 1 openssl s_client -connect "$address" < /dev/null > /dev/null 2>&1
[ $? != 124 ] || { echo "etcd does not answer its peers yet"; exit 1; }
