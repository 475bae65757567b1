# Defines `commit_file PART FILE`, which gives a complete file its name.
#
# Both paths have a slash, and are on one file system. After a power cut, FILE is the old one or the whole new one; once
# the function has succeeded, it is the new one. A symbolic link has no data to sync, and may lead nowhere.

commit_file() {
  { [ -L "$1" ] || sync -d -- "$1"; } && mv -T -- "$1" "$2" && sync -d -- "${2%/*}/"
}
