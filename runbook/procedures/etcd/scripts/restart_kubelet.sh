# Argument: marker file. It is created afterwards, because restarting a kubelet twice does no harm.

set -eu
systemctl restart kubelet
touch -- "$1"
