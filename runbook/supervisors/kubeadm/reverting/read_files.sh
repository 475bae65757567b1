# Prints the given manifests, and whether anybody but root can write to them.
#
# Arguments: pairs of a path and a component. Of a directory, that component's manifest is meant. Read-only. Prints a line
# for each pair: `missing`, or `own` or `shared` (others than root can write to it) with the content in base64.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

while [ $# -gt 1 ]; do
  file=$1
  [ ! -d "$file" ] || { find_manifest "$1" "$2.yaml" ""; file=$1/$manifest_name; }
  shift 2
  if [ ! -f "$file" ]; then echo missing; continue; fi
  kind=own
  [ -n "$(find -H "$file" -uid "$(id -u)" ! -perm /022)" ] || kind=shared
  echo "$kind $(must head -c 1048576 -- "$file" | must base64 -w 0)"
done
