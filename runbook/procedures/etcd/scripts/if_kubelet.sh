# Arguments: marker file to create instead, or ""; then a command. Runs it only if the host has a running kubelet.

set -eu
marker=$1
shift
if systemctl is-active --quiet kubelet; then exec "$@"; fi
[ -z "$marker" ] || touch -- "$marker"
