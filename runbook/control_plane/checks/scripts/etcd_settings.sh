# Prints etcd's manifest and etcd's configuration file.
#
# Arguments: manifest directory, where etcd.yaml was moved or "", etcd's configuration file or "". A line `#runbook`
# ends each of the two.
: from repair_sources.sh source_of

manifests=$1
elsewhere=$2
config=$3
manifest=$(source_of "$manifests" etcd.yaml "$elsewhere") || exit 3
cat -- "$manifest" && printf '\n#runbook\n' || exit 1
[ -z "$config" ] || cat -- "$config" || exit 1
printf '\n#runbook\n'
