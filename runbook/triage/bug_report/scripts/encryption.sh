# Prints the API server's encryption providers and the names of their keys, and never a key.
#
# Arguments: directories of manifests, the run's copies of them or "".
: from find_manifest.sh "${manifest_name-}" find_manifest
: from in_yaml.sh in_yaml
: from key_names.sh key_names
: from must.sh must
: from say.sh "${cap-}"
: for bug_report/questions.py "${worst-}"

manifests=$1
copies=${2-}
found=
for dir in "$manifests" ${copies:+"$copies"}; do
  find_manifest "$dir" kube-apiserver.yaml ""
  file=$dir/$manifest_name
  [ -f "$file" ] || { printf '%s: the file does not exist\n' "$file"; continue; }
  words=$(in_yaml "$file" '{{range .spec.containers}}{{range .command}}{{.}} {{end}}{{range .args}}{{.}} {{end}}{{end}}') ||
    { printf '%s: kubectl is missing, or cannot parse it\n' "$file"; continue; }
  conf=$(printf '%s\n' "$words" | must sed -n 's/.*--encryption-provider-config[= ]\([^ ]*\).*/\1/p')
  if [ -z "$conf" ]; then
    printf '%s: no --encryption-provider-config: encryption at rest is not configured\n' "$file"
    continue
  fi
  printf '%s: --encryption-provider-config=%s\n' "$file" "$conf"
  [ "$conf" != "$found" ] || continue
  found=$conf
  [ -r "$conf" ] || { printf '%s: cannot be read on this host\n' "$conf"; continue; }
  printf '\nencryption providers and names of their keys in %s (the first one encrypts new data):\n' "$conf"
  key_names "$conf" | must head -c "$cap"
done
worst=0
