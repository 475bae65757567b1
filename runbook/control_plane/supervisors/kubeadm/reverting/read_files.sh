# Prints the given manifests, and whether anybody but root can write to them.
#
# Arguments: pairs of a path and a component. Of a directory, that component's manifest is meant. Read-only. Prints a line
# for each pair: `missing`, or `own` or `shared` (others than root can write to it) with the content in base64.
: from find_manifest.sh "${manifest_name-}" find_manifest
: from must.sh must

while [ $# -gt 1 ]; do
  path=$1
  component=$2
  file=$path
  [ ! -d "$file" ] || { find_manifest "$path" "$component.yaml" ""; file=$path/$manifest_name; }
  shift 2
  if [ ! -f "$file" ]; then echo missing; continue; fi
  kind=own
  [ -n "$(find -H "$file" -uid "$(id -u)" ! -perm /022)" ] || kind=shared
  echo "$kind $(must head -c 1048576 -- "$file" | must base64 -w 0)"
done
