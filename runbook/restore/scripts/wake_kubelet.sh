# Restarts the kubelet once, if the API server is ready, so that the kubelet reconnects at once.
#
# Arguments: marker file of a ready API server, marker file to create. A kubelet that lost its API server may take 75 s
# to reconnect, and starts no new pods until then. If the API server is down, the kubelet is not restarted: it would
# refuse to stop pods.

set -eu
api_ready=$1
woken=$2
[ -e "$api_ready" ] || exit 0
[ ! -e "$woken" ] || exit 0
systemctl restart kubelet
touch -- "$woken"
