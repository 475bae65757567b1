# Deletes the given Node objects from the cluster.
#
# Further arguments: the names of Nodes in one word, then kubectl with its flags.
# shellcheck disable=SC2086 # the names are single words
: from patiently.sh patiently

names=$1
shift
patiently "$@" delete node --ignore-not-found --wait=false $names
