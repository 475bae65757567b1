# Ends the shell if this host is another node than the one that runbook means to reach.
#
# Arguments: nonce, the file in which locking has recorded the host's node, and the node that is meant. The script after
# it is then never read. A host without that file passes. It starts no program.

check_nonce=$1
node_file=$2
meant_node=$3
recorded_node=
[ ! -f "$node_file" ] || IFS= read -r recorded_node <"$node_file"
if [ -n "$recorded_node" ] && [ "$recorded_node" != "$meant_node" ]; then
  printf '\n%s other-node %.100s\n' "$check_nonce" "$recorded_node"
  printf '\n%s other-node 0\n' "$check_nonce" >&2
  exit 0
fi
