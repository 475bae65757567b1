# Removes the uploaded bundle from a new machine, and puts back the files that were in its way.
#
# Arguments: the bundle and the directory for files that were in the way, as for make_way.sh.

set -eu
rm -rf -- "$1" "$1.d"
[ -d "$2" ] || exit 0
must find "$2" ! -type d ! -name .part | while IFS= read -r old; do
  file=${old#"$2"}
  cp -aT -- "$old" "$file.part"
  commit_file "$file.part" "$file"
done
rm -rf -- "$2"
sync -d -- "${2%/*}"
