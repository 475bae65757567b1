# Arguments: the manifests that ``retire.sh`` has left, all in one directory. Removes them.

set -eu
rm -f -- "$@"
sync -d -- "${1%/*}"
