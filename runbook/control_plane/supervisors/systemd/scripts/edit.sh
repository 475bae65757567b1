# Edits the files of etcd's unit, while this run holds it stopped, so that etcd does not start a new cluster.
#
# Arguments: saved copies, unit, the members to join or "". Their first versions stay in the run's directory, below
# ``UNIT.before``. etcd's configuration file has been edited by then.
: from commit_file.sh commit_file
: from edited.sh as_written edited
: from units.sh "${unit-}" config_file copy_files look_at own_files own_text settings

saved=$1
name=$2
members_to_join=$3
look_at "$name"
[ -e "$saved/.$unit.held" ] || exit 0
own_files | while IFS= read -r named; do
  file=$(readlink -e -- "$named") || continue
  text=$(edited "$members_to_join" < "$file") || exit 1
  [ "$text" != "$(cat -- "$file")" ] || continue
  before=$saved/$unit.before$file
  if [ ! -e "$before" ]; then
    mkdir -p -- "${before%/*}" && cp -a -- "$file" "$before.part" && commit_file "$before.part" "$before" || exit 1
  fi
  cp -a -- "$file" "$file.part" && printf '%s\n' "$text" > "$file.part" && commit_file "$file.part" "$file" || exit 1
done || exit 1
systemctl daemon-reload || exit 1
look_at "$name"
if [ -n "$members_to_join" ] && [ -z "$(config_file)" ] &&
  ! { own_text | grep -qF -- "$(own_text | as_written "$members_to_join")" &&
    own_text | grep -qi 'initial.cluster.state.*existing'; }; then
  echo "the files of $unit do not set initial-cluster and initial-cluster-state, so etcd might start a new cluster" >&2
  exit 1
fi
copy_files && settings > "$saved/.$unit" && commit_file "$saved/.$unit" "$saved/$unit"
