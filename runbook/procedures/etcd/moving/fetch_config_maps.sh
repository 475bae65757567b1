# Further arguments: a directory, NAMESPACE/NAME of ConfigMaps in one word, then kubectl with its flags. Writes each one
# into a file, which is empty if it does not exist.

into=$1 maps=$2
shift 2
mkdir -p -- "$into" || exit 1
for map in $maps; do
  patiently "$@" get configmap "${map#*/}" -n "${map%/*}" --ignore-not-found -o json > "$into/${map#*/}" || exit 1
  sync -d -- "$into/${map#*/}" || exit 1
done
sync -d -- "$into" "${into%/*}"
