# Ends the shell if this host is another node than the one that runbook means to reach.
#
# Arguments: nonce, the file in which locking has recorded the host's node, and the node that is meant. The script after
# it is then never read. A host without that file passes. It starts no program.

recorded_node=
[ ! -f "$2" ] || IFS= read -r recorded_node <"$2"
if [ -n "$recorded_node" ] && [ "$recorded_node" != "$3" ]; then
  printf '\n%s other-node %.100s\n' "$1" "$recorded_node"
  printf '\n%s other-node 0\n' "$1" >&2
  exit 0
fi
