# Replaces the saved copy of a unit's files with their changed text, and keeps the former copy.
#
# Arguments: saved copies, SHA-256 of the checked text, unit. The former copy is kept next to it, with a number.
: from commit_file.sh commit_file
: from units.sh "${unit-}" copy_files look_at settings

saved=$1
sha256=$2
name=$3
look_at "$name"
settings > "$saved/.$unit" || exit 1
sum=$(openssl dgst -sha256 -r -- "$saved/.$unit" 2> /dev/null || sha256sum -- "$saved/.$unit")
[ "${sum%% *}" = "$sha256" ] || { echo "the files of $unit were changed again after they were checked" >&2; exit 1; }
number=1
while [ -e "$saved/$unit.$number" ]; do number=$((number + 1)); done
ln -T -- "$saved/$unit" "$saved/$unit.$number" && copy_files && commit_file "$saved/.$unit" "$saved/$unit"
