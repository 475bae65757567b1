# Defines `take_back DIRECTORY`, which removes the files that issue_files.sh has listed there. None of them was on the
# host before.

take_back() {
  [ -e "$1/created" ] || return 0
  while IFS= read -r file; do
    rm -rf -- "$file" "$file.part"
  done < "$1/created"
  sync
}
