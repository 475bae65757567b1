# Saves a durable copy of each unit's files in the run's directory.
#
# Arguments: saved copies, units.
: from commit_file.sh commit_file
: from fact.sh fact
: from units.sh "${unit-}" copy_files look_at settings

saved=$1
shift
mkdir -p -m 700 -- "$saved" || exit 1
for name in "$@"; do
  look_at "$name"
  [ "$(fact LoadState)" = loaded ] || { echo "systemd has not loaded $unit: $(fact LoadState)" >&2; exit 1; }
  copy_files && settings > "$saved/.$unit" && commit_file "$saved/.$unit" "$saved/$unit" || exit 1
done
sync -d -- "$saved" "${saved%/*}"
