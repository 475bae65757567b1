# Checks that this host's etcd answers on its peer port.
#
# Arguments: the member's peer port, and its address with that port. Read-only. etcd opens the port early, but answers
# a handshake only once it serves its peers.

[ -n "$(ss -Hltn sport = ":$1")" ] || { echo "nothing listens on port $1"; exit 1; }
timeout 1 openssl s_client -connect "$2" < /dev/null > /dev/null 2>&1
[ $? != 124 ] || { echo "etcd does not answer its peers yet"; exit 1; }
