# Writes each of the given ConfigMaps into a file.
#
# Further arguments: a directory, NAMESPACE/NAME of ConfigMaps in one word, then kubectl with its flags. The file has
# `{}` if the ConfigMap does not exist.
: from commit_file.sh commit_file
: from patiently.sh patiently

into=$1 maps=$2
shift 2
mkdir -p -- "$into" || exit 1
for map in $maps; do
  file=$into/${map#*/}
  patiently "$@" get configmap "${map#*/}" -n "${map%/*}" --ignore-not-found -o json > "$file.part" || exit 1
  { [ -s "$file.part" ] || echo '{}' > "$file.part"; } && commit_file "$file.part" "$file" || exit 1
done
sync -d -- "${into%/*}"
