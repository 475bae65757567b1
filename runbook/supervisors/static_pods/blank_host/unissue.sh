# Makes the host blank again, by removing the files that issue_files.sh has created.
#
# Arguments: the input and the directory of issue_files.sh, the saved manifests, the kubelet's directory. `finish` would
# hide the saved manifests there, so they go too.

set -eu
rm -f -- "$1"
[ -d "$2" ] || exit 0
rm -f -- "$2/done"
sync -d -- "$2"
take_back "$4" "$2"
rm -rf -- "$3" "$2"
sync -d -- "${2%/*}"
