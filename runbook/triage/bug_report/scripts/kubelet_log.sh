# Prints the kubelet's log, from journald or from a file.
# shellcheck disable=SC2043 # one file so far
: from say.sh "${cap-}" have say

if have journalctl && [ -d /run/systemd/system ]; then
  say journalctl -u kubelet -n 20000 --no-pager -o short-iso
else
  echo "this host has no journald"
fi
found=
for file in /var/log/kubelet.log; do
  [ -f "$file" ] || continue
  found=1
  say tail -c "$((cap + 1))" -- "$file"
done
[ -n "$found" ] || echo "this host has no /var/log/kubelet.log"
