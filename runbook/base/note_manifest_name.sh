# Defines `note_manifest_name SAVED FILE`, which durably records the name that find_manifest.sh has just found, unless
# that name is FILE.
#
# It is called before the copy is saved.
: from find_manifest.sh "${manifest_name-}"

note_manifest_name() {
  note_directory=$1
  noted_file=$2
  if [ "$manifest_name" != "$noted_file" ]; then
    [ -s "$note_directory/.$noted_file.name" ] || printf %s "$manifest_name" > "$note_directory/.$noted_file.name"
    sync -d -- "$note_directory/.$noted_file.name" "$note_directory"
  fi
}
