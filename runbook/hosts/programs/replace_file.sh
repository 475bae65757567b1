# Defines functions that replace a host's file atomically, and keep its first version in the run's directory.
: from commit_file.sh commit_file

# Arguments: a directory, a file. Keeps a durable copy there, once, under the file's whole path.
keep_in() {
  keeping_directory=$1
  kept_file=$2
  [ ! -e "$keeping_directory$kept_file" ] || return 0
  mkdir -p -- "$keeping_directory${kept_file%/*}"
  cp -a -- "$kept_file" "$keeping_directory$kept_file.part"
  commit_file "$keeping_directory$kept_file.part" "$keeping_directory$kept_file"
}
# Argument: a file, which gets the standard input. Its owner and its mode stay. A mount point cannot be renamed over.
replace_file() {
  replaced_file=$1
  if [ -e "$replaced_file" ]; then cp -a -- "$replaced_file" "$replaced_file.part"; fi
  cat > "$replaced_file.part"
  if mountpoint -q -- "$replaced_file" 2> /dev/null; then
    sync -d -- "$replaced_file.part"
    cat -- "$replaced_file.part" > "$replaced_file"
    rm -f -- "$replaced_file.part"
    sync -d -- "$replaced_file" "${replaced_file%/*}"
  else
    commit_file "$replaced_file.part" "$replaced_file"
  fi
}
