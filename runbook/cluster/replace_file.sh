# Defines functions that replace a host's file atomically, and keep its first version in the run's directory.

# Arguments: a directory, a file. Keeps a durable copy there, once, under the file's whole path.
keep_in() {
  [ ! -e "$1$2" ] || return 0
  mkdir -p -- "$1${2%/*}"
  cp -a -- "$2" "$1$2.part"
  commit_file "$1$2.part" "$1$2"
}
# Argument: a file, which gets the standard input. Its owner and its mode stay. A mount point cannot be renamed over.
replace_file() {
  if [ -e "$1" ]; then cp -a -- "$1" "$1.part"; fi
  cat > "$1.part"
  if mountpoint -q -- "$1" 2> /dev/null; then
    sync -d -- "$1.part"
    cat -- "$1.part" > "$1"
    rm -f -- "$1.part"
    sync -d -- "$1" "${1%/*}"
  else
    commit_file "$1.part" "$1"
  fi
}
