# Read-only. Prints the line with which the kubelet last gave up, and its last errors about static pods. It reads its
# manifests every 20 s, so an older complaint about one may have been settled since.

journalctl -u kubelet -b -q --no-pager -o cat -n 400 2> /dev/null |
  grep -a -E '"command failed"|^Error: |^F[0-9]{4} |^panic: |"Failed to start ContainerManager"' | tail -n 1 | cut -c 1-2000
journalctl -u kubelet -q --no-pager -o cat --since=-25s 2> /dev/null |
  grep -a -F '"Could not process manifest file"' | tail -n 20 | cut -c 1-2000
