# Makes the host blank again, by removing the files that issue_files.sh has created.
#
# Arguments: the input and the directory of issue_files.sh, the saved manifests, the kubelet's directory. `finish` would
# hide the saved manifests there, so they go too.
: from take_back.sh take_back

set -eu
pack=$1
work=$2
saved=$3
manifests=$4
rm -f -- "$pack"
[ -d "$work" ] || exit 0
rm -f -- "$work/done"
sync -d -- "$work"
take_back "$manifests" "$work"
rm -rf -- "$saved" "$work"
sync -d -- "${work%/*}"
