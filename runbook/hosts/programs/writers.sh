# Defines functions that tell which accounts could have written a file.
# shellcheck disable=SC2016 # awk expands its own $
: from must.sh must

# Arguments: directories. Prints the user IDs of root, of the login, and of these directories' owners.
privileged_users() {
  printf '%s\n' 0 "$(id -u)" "${LOGIN_UID:-0}"
  stat -L -c %u -- "$@" 2> /dev/null || :
}
# Argument: a user ID. Prints the ID of the group that has this user's name and no other member, if there is one.
private_group() {
  private_user=$1
  account=$(getent passwd "$private_user") account=${account%%:*}
  getent group "$account" | NAME=$account awk -F : '$4 == "" || $4 == ENVIRON["NAME"] { print $3 }'
}
# Reads lines that end with an absolute path. Prints a row for each part of these paths, and of their links' targets.
# `ls` adds a line for each part that may have an ACL with a right to write.
parts_of_paths() {
  paths=$(must cat)
  for _ in 1 2 3 4 5 6 7 8; do
    rows=$(printf '%s\n' "$paths" |
      awk '!/[\001-\037]/ && sub(/^[^\/]*\//, "/") { for (; $0 != "" && !seen[$0]++; sub(/\/[^\/]*$/, "")) print }' |
      xargs -r -d '\n' sh -c 'find "$@" / -maxdepth 0 ! -lname "*[[:cntrl:]]*" -printf "part\t%p\t%U\t%G\t%M\t%l\n"
        find "$@" -maxdepth 0 ! -type l -perm -020 -exec ls -dnN {} +' sh 2> /dev/null)
    printf '%s\n' "$rows"
    paths=$(printf '%s\n' "$rows" | awk -F '\t' '$6 != "" { sub(/[^\/]*$/, "", $2); print ($6 ~ /^\// ? "" : $2) $6 }')
    [ -n "$paths" ] || break
  done
}
# Arguments: etcd's data directory, and the ID of its user, which counts also if that directory is gone.
# Copies lines that end with an absolute path. If an unprivileged account could have
# written that file, a folder above it or a link on the way, the line gets `exposed`, the reason and a tab in front.
# In a sticky folder, nobody can replace another's file.
mark_exposed() {
  etcd_directory=$1
  etcd_uid=$2
  lines=$(must cat)
  [ -n "$lines" ] || return 0
  {
    for user in $({ echo "$etcd_uid"; privileged_users "$etcd_directory" "$etcd_directory/member"; } | sort -u); do
      printf 'user\t%s\t%s\n' "$user" "$(private_group "$user")"
    done
    printf '%s\n' "$lines" | parts_of_paths
    printf 'lines\n%s\n' "$lines"
  } | must awk -F '\t' '
    function of_part(path) {
      if (!(path in mode)) return "the owner of " path " is unknown"
      if (!(owner[path] in users)) return path " is owned by the user " owner[path]
      if (mode[path] ~ /^l|^d.*[tT]$/) return ""
      if (mode[path] ~ /w.$/) return path " is writable by everybody"
      if (mode[path] ~ /w....$/ && !(group[path] in groups)) return path " is writable by the group " group[path]
      return (path in acl) ? path " is writable through an ACL" : ""
    }
    function of_path(path, links,    why, folder) {
      if (links > 7) return path " is behind too many links"
      for (; path != ""; path = folder) {
        folder = path
        sub(/\/[^\/]*$/, "", folder)
        why = of_part(path)
        if (why == "" && to[path] != "") why = of_path((to[path] ~ /^\// ? "" : folder "/") to[path], links + 1)
        if (why != "") return why
      }
      return of_part("/")
    }
    BEGIN { groups[0] }
    begun && /\// && !/[\001-\037]/ {
      reason = of_path(substr($0, index($0, "/")), 0)
      print (reason == "" ? "" : "exposed " reason "\t") $0
    }
    begun { next }
    $0 == "lines" { begun = 1 }
    $1 == "user" { users[$2]; groups[$3] }
    $1 == "part" { owner[$2] = $3; group[$2] = $4; mode[$2] = $5; to[$2] = $6 }
    /^[-d].........\+/ { acl[substr($0, index($0, "/"))] }'
}
