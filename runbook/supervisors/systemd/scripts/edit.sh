# Edits the files of etcd's unit, while this run holds it stopped, so that etcd does not start a new cluster.
#
# Arguments: saved copies, unit, the members to join or "". Their first versions stay in the run's directory, below
# ``UNIT.before``. etcd's configuration file has been edited by then.
# shellcheck disable=SC2154 # units.sh sets `unit`

saved=$1
look_at "$2"
[ -e "$saved/.$unit.held" ] || exit 0
own_files | while IFS= read -r named; do
  file=$(readlink -e -- "$named") || continue
  text=$(edited "$3" < "$file") || exit 1
  [ "$text" != "$(cat -- "$file")" ] || continue
  before=$saved/$unit.before$file
  if [ ! -e "$before" ]; then
    mkdir -p -- "${before%/*}" && cp -a -- "$file" "$before.part" && commit_file "$before.part" "$before" || exit 1
  fi
  cp -a -- "$file" "$file.part" && printf '%s\n' "$text" > "$file.part" && commit_file "$file.part" "$file" || exit 1
done || exit 1
systemctl daemon-reload || exit 1
look_at "$2"
if [ -n "$3" ] && [ -z "$(config_file)" ] &&
  ! { own_text | grep -qF -- "$(own_text | as_written "$3")" && own_text | grep -qi 'initial.cluster.state.*existing'; }; then
  echo "the files of $unit do not set initial-cluster and initial-cluster-state, so etcd might start a new cluster" >&2
  exit 1
fi
copy_files && settings > "$saved/.$unit" && commit_file "$saved/.$unit" "$saved/$unit"
