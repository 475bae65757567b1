# Tests whether a service's user can reach the files and directories that the service needs, and prints what is in the
# way.
#
# Arguments: a user, a group or "", further groups with spaces between them, `login` if the host's groups of that user
# count too, `limited` if it cannot override permissions; then for each place its use, the directory from which the
# service reaches it, and its path. Read-only. Prints lines with tabs between the fields:
#   no-user NAME, no-group NAME        the host does not know it; nothing else follows
#   untested                           the host has no program to become that user
#   ids UID GID
#   no-log                             etcd has no write-ahead log
#   denied NUMBER LACK UID GID MODE PATH   what is in the way of that place; PATH has no links
#
# The kernel decides, so ACLs count. Root opens each file, and the user asks about the open one. So a closed directory
# hides nothing behind it, and the directories above a pod's volume do not count.
# shellcheck disable=SC2016 # the inner shell expands its own $
: from must.sh must no_answer

set -u
user=$1 group=$2 further=$3 login=$4 limited=$5
shift 5
group_id() { case $1 in *[!0-9]*) getent group -- "$1" | cut -d : -f 3 | grep . ;; *) echo "$1" ;; esac; }
unknown() {
  database=$1
  kind=$2
  unknown_name=$3
  getent "$database" 0 > /dev/null || no_answer getent
  printf 'no-%s\t%s\n' "$kind" "$unknown_name"
  exit 0
}
case $user in *[!0-9]*) uid=$(id -u -- "$user" 2> /dev/null) || unknown passwd user "$user" ;; *) uid=$user ;; esac
[ -n "$group" ] || group=$(id -g -- "$user" 2> /dev/null) || group=0
gid=$(group_id "$group") || unknown group group "$group"
[ "$login" != login ] || further="$further $(id -G -- "$user" 2> /dev/null | cut -s -d ' ' -f 2-)"
groups=$gid
for name in $further; do
  groups=$groups,$(group_id "$name") || unknown group group "$name"
done

if [ "$limited" != limited ]; then
  as_user() { "$@"; }
elif [ "$uid" = 0 ]; then
  overrides=-dac_override,-dac_read_search
  as_user() { setpriv --regid "$gid" --groups "$groups" --inh-caps "$overrides" --bounding-set "$overrides" "$@"; }
elif setpriv --reuid "$uid" true 2> /dev/null; then
  as_user() { setpriv --reuid "$uid" --regid "$gid" --groups "$groups" "$@"; }
else
  as_user() { chroot "--userspec=$uid:$gid" "--groups=$groups" / "$@"; }
fi
test_each='for right; do test "$right" /proc/self/fd/3 || exit 9; done'
as_user /bin/sh -c "$test_each" sh -r 3< /dev/null 2> /dev/null || { echo untested; exit 0; }
printf 'ids\t%s\t%s\n' "$uid" "$gid"

# Arguments: a path, and options of `test`. What even root cannot write is on a read-only disk, which is another fault.
lacks() {
  file=$1
  shift
  [ -d "$file" ] || [ -f "$file" ] || return 1
  case $* in *-w*) [ -w "$file" ] || return 1 ;; esac
  as_user /bin/sh -c "$test_each" sh "$@" 3< "$file"
  [ $? = 9 ]
}
report() {
  lack=$1
  reported_path=$2
  owner=$(stat -L -c '%u %g %a' -- "$reported_path" 2> /dev/null) || owner='0 0 0'
  # shellcheck disable=SC2086 # three fields
  printf 'denied\t%s\t%s\t%s\t%s\t%s\t%s\n' "$number" "$lack" $owner "$(must readlink -m -- "$reported_path")"
}
passable=
walk() {
  walk_top=$1
  walk_path=$2
  above=$walk_path
  while above=${above%/*} && [ -n "$above" ]; do
    case $above/ in "${walk_top%/}"/*) ;; *) break ;; esac
    case $passable in *"<$above>"*) continue ;; esac
    if lacks "$above" -x; then report enter "$above"; else passable="$passable<$above>"; fi
  done
}
content() {
  for entry; do
    case $entry in *.snap) rights=-r ;; */db | *.wal) rights='-r -w' ;; *) rights='-r -w -x' ;; esac
    # shellcheck disable=SC2086 # several options
    if lacks "$entry" $rights; then
      report content "$entry"
      return
    fi
  done
}
# Arguments: one of etcd's directories, and the one from which restored data would take its owner.
directory() {
  etcd_directory=$1
  owner_source=$2
  if [ ! -e "$etcd_directory" ]; then
    report exist "$etcd_directory"
  elif lacks "$etcd_directory" -r -w -x; then
    report write "$etcd_directory"
  fi
  if [ -d "$owner_source" ] && [ "$(must stat -L -c %u -- "$owner_source")" != "$uid" ]; then
    report own "$owner_source"
  fi
}

number=0 log=
while [ $# -gt 0 ]; do
  use=$1 top=$2 path=$3
  shift 3
  walk "$top" "$path"
  real=$(must readlink -m -- "$path")
  [ "$real" = "$path" ] || walk "$(must readlink -m -- "$top")" "$real"
  case $use in
    input) if lacks "$path" -r; then report read "$path"; fi ;;
    program) if lacks "$path" -x; then report run "$path"; fi ;;
    home) if [ ! -e "$path" ]; then report exist "$path"; elif lacks "$path" -x; then report enter "$path"; fi ;;
    output)
      if [ -e "$path" ]; then
        if lacks "$path" -w; then report write "$path"; fi
      elif [ ! -e "${path%/*}/" ]; then
        report exist "${path%/*}"
      elif lacks "${path%/*}/" -w; then
        report create "$path"
      fi ;;
    data)
      log=$path/member/wal
      if [ -e "$path/member" ]; then directory "$path" "$path/member"; else directory "$path" "$path"; fi
      content "$path/member" "$path/member/snap" "$path/member/snap/db" "$path"/member/snap/*.snap "$log" "$log"/*.wal ;;
    wal)
      log=$path
      directory "$path" "$path"
      content "$log"/*.wal ;;
  esac
  number=$((number + 1))
done
[ -z "$log" ] || ls -- "$log"/*.wal > /dev/null 2>&1 || echo no-log
