# Restarts the kubelet, and then creates a marker file.
#
# The marker comes last, because restarting a kubelet twice does no harm.

set -eu
systemctl restart kubelet
touch -- "$1"
