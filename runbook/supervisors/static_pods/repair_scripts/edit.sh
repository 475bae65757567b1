# Arguments: saved copies, etcd's configuration file or "", the members to join or "". Edits that file, or else the
# saved etcd.yaml. The first version stays in the run's directory, as ``etcd.yaml.before`` or ``config.before``.

set -eu
if [ -n "$2" ]; then
  file=$(readlink -f -- "$2") form=config before=$1/config.before
else
  file=$1/etcd.yaml form=manifest before=$1/etcd.yaml.before
fi
[ -d "$1" ] && [ -e "$file" ] || exit 0
text=$(edited "$file" "$form" "$3")
[ "$text" != "$(cat -- "$file")" ] || exit 0
if [ ! -e "$before" ]; then
  cp -a -- "$file" "$before.part"
  sync -d -- "$before.part"
  mv -T -- "$before.part" "$before"
  sync -d -- "$1"
fi
cp -a -- "$file" "$file.part"
printf '%s\n' "$text" > "$file.part"
sync -d -- "$file.part"
mv -T -- "$file.part" "$file"
sync -d -- "${file%/*}"
