# Runs a command only if the host has a running kubelet.
#
# Arguments: marker file to create instead, or ""; then a command. With a marker, a stopped kubelet counts too if the
# next boot would start it.

set -eu
marker=$1
shift
if systemctl is-active --quiet kubelet; then exec "$@"; fi
[ -n "$marker" ] || exit 0
if [ "$(systemctl show -p UnitFileState kubelet.service)" = UnitFileState=enabled ]; then exec "$@"; fi
touch -- "$marker"
