# Defines `note_manifest_name SAVED FILE`, which durably records the name that find_manifest.sh has just found, unless
# that name is FILE.
#
# It is called before the copy is saved.
# shellcheck disable=SC2154 # find_manifest.sh sets the name

note_manifest_name() {
  if [ "$manifest_name" != "$2" ]; then
    [ -s "$1/.$2.name" ] || printf %s "$manifest_name" > "$1/.$2.name"
    sync -d -- "$1/.$2.name" "$1"
  fi
}
