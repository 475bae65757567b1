# Replaces the saved copy of a unit's files with their changed text, and keeps the former copy.
#
# Arguments: saved copies, SHA-256 of the checked text, unit. The former copy is kept next to it, with a number.
# shellcheck disable=SC2154 # units.sh sets `unit`

saved=$1
look_at "$3"
settings > "$saved/.$unit" || exit 1
sum=$(openssl dgst -sha256 -r -- "$saved/.$unit" 2> /dev/null || sha256sum -- "$saved/.$unit")
[ "${sum%% *}" = "$2" ] || { echo "the files of $unit were changed again after they were checked" >&2; exit 1; }
number=1
while [ -e "$saved/$unit.$number" ]; do number=$((number + 1)); done
ln -T -- "$saved/$unit" "$saved/$unit.$number" && copy_files && commit_file "$saved/.$unit" "$saved/$unit"
