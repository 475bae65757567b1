# Restarts the kubelet, and then creates a marker file.
#
# The marker comes last, because restarting a kubelet twice does no harm.

set -eu
marker=$1
systemctl restart kubelet
touch -- "$marker"
