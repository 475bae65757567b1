# Prints etcd's manifest and etcd's configuration file.
#
# Arguments: manifest directory, where etcd.yaml was moved or "", etcd's configuration file or "". A line `#runbook`
# ends each of the two.

manifest=$(source_of "$1" etcd.yaml "$2") || exit 3
cat -- "$manifest" && printf '\n#runbook\n' || exit 1
[ -z "$3" ] || cat -- "$3" || exit 1
printf '\n#runbook\n'
