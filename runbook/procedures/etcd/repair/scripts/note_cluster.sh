# Arguments: a file, then etcdctl with its flags. Notes there, once, which cluster the member has, if it answers; see
# identity.sh.
# shellcheck disable=SC2154 # identity.sh sets `identity`

note=$1
shift
[ ! -e "$note" ] || exit 0
identify "$@" 2> /dev/null || exit 0
printf '%s\n' "$identity" > "$note.part" && commit_file "$note.part" "$note"
