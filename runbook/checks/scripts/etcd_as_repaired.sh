# Arguments: manifest directory, where etcd.yaml was moved or "", etcd's configuration file or "", the members to join
# or "". Prints etcd.yaml and the configuration file as they are, and the one of them that a repair edits as it would be
# then. A line `#runbook` ends each of the three.

manifest=$(source_of "$1" etcd.yaml "$2") || exit 3
cat -- "$manifest" && printf '\n#runbook\n' || exit 1
if [ -n "$3" ]; then
  cat -- "$3" && printf '\n#runbook\n' && edited "$3" config "$4"
else
  printf '\n#runbook\n' && edited "$manifest" manifest "$4"
fi && printf '\n#runbook\n'
