# Arguments: the text of point_kubelet.sh, the new endpoint, the old one, the file that that script has kept.

set -eu
[ -e "$4" ] || exit 0
sh -c "$1" runbook "$2" "$3" ""
systemctl restart kubelet
rm -f -- "$4"
