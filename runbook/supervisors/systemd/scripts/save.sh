# Saves a durable copy of each unit's files in the run's directory.
#
# Arguments: saved copies, units.
# shellcheck disable=SC2154 # units.sh sets `unit`

saved=$1
shift
mkdir -p -m 700 -- "$saved" || exit 1
for name in "$@"; do
  look_at "$name"
  [ "$(fact LoadState)" = loaded ] || { echo "systemd has not loaded $unit: $(fact LoadState)" >&2; exit 1; }
  copy_files && settings > "$saved/.$unit" && commit_file "$saved/.$unit" "$saved/$unit" || exit 1
done
sync -d -- "$saved" "${saved%/*}"
