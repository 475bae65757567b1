# Removes the uploaded bundle from a new machine, and puts back the files that were in its way.
#
# Arguments: the bundle and the directory for files that were in the way, as for make_way.sh.
: from commit_file.sh commit_file
: from must.sh must

set -eu
pack=$1
kept=$2
rm -rf -- "$pack" "$pack.d"
[ -d "$kept" ] || exit 0
must find "$kept" ! -type d ! -name .part | while IFS= read -r old; do
  file=${old#"$kept"}
  cp -aT -- "$old" "$file.part"
  commit_file "$file.part" "$file"
done
rm -rf -- "$kept"
sync -d -- "${kept%/*}"
