# Records in a file, once, which cluster this member has, if the member answers.
#
# Arguments: a file, then etcdctl with its flags.
: from commit_file.sh commit_file
: from identity.sh "${identity-}" identify

note=$1
shift
[ ! -e "$note" ] || exit 0
identify "$@" 2> /dev/null || exit 0
printf '%s\n' "$identity" > "$note.part" && commit_file "$note.part" "$note"
