# Defines `commit_file PART FILE`, which gives a complete file its name.
#
# Both paths have a slash, and are on one file system. After a power cut, FILE is the old one or the whole new one; once
# the function has succeeded, it is the new one. A symbolic link has no data to sync, and may lead nowhere.

commit_file() {
  commit_part=$1
  commit_target=$2
  { [ -L "$commit_part" ] || sync -d -- "$commit_part"; } && mv -T -- "$commit_part" "$commit_target" &&
    sync -d -- "${commit_target%/*}/"
}
