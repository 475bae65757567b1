# Carries out or undoes one move of the strategy new-directory, which gives the restored data a directory of its own and
# deletes no data.
#
# Arguments: action, the plan's data directory, the new directory, the one of them that etcd is to use, tag, generation
# directory. The actions, each with its undo:
#
# - ``stage`` / ``unstage``: create ``.TAG.new``, in which ``RESTORE`` and ``SWAP`` work.
# - ``retire`` / ``unretire``: rename the directory in use to ``.TAG.old``, and block the plan's path with a file. The
#   host decides which directory is in use, because an absent node may have missed a generation. If that was the new
#   one, the undo writes the blocker again, because a crash in ``retire`` may have left it empty or missing. It asks
#   the disk for that, not ``from-new``, which an earlier release writes only after ``moving``.
# - ``enter`` / ``leave``: move the restored data to the directory that etcd is to use.
#
# A mount point or a symbolic link stays where it is. Its ``member`` is renamed and blocked instead. The hidden
# directories are then inside it, so that no data changes its file system, and their usual names are links.
: from name_hidden_directories.sh "${discarded_name-}" "${old_ending-}" "${old_name-}" "${staging_name-}"
: from name_hidden_directories.sh name_hidden_directories

set -eu
umask 077
action=$1
planned=$2
new=$3
target=$4
tag=$5
marks=$6
name_hidden_directories "$tag"
parent=${planned%/*}
staging=$parent/$staging_name
aside=$parent/$old_name
# A mount point or a symbolic link cannot be renamed. Then `fixed` is set, and its `member` is moved instead.
fixed=
blocker=$planned
if [ -L "$planned" ] || mountpoint -q "$planned"; then
  fixed=$planned
  blocker=$planned/member
fi
real_staging=$staging
if [ "$target" = "$fixed" ]; then real_staging=$fixed/$staging_name; fi
if [ "$action" = retire ]; then
  [ ! -e "$marks/retired" ] || exit 0
  if [ -d "$new" ]; then touch -- "$marks/from-new"; fi
  touch -- "$marks/moving"
fi
from=$planned
if [ -e "$marks/from-new" ]; then from=$new; fi
old=$from
kept=$aside
if [ "$from" = "$fixed" ]; then
  old=$fixed/member
  kept=$fixed/$old_name/member
fi
created=
like=
block=

# stage creates the directory in which the snapshot is restored, retire moves the data in use aside, and enter moves the
# restored data to the directory that etcd is to use. unstage, unretire and leave undo them.
case $action in
  stage)
    [ -e "$planned" ] || mkdir -p -- "$planned"
    mkdir -p -- "$real_staging"
    if [ "$target" = "$fixed" ] && [ ! -L "$staging" ]; then ln -sT -- "$real_staging" "$staging"; fi
    created=$real_staging
    for place in "$planned" "$parent"/.*"$old_ending"/member "$planned/member" "$new/member"; do
      if [ -d "$place" ]; then like=$place; fi
    done ;;
  unstage)
    if [ ! -e "$real_staging/$discarded_name" ]; then
      if [ -d "$real_staging" ]; then rmdir -- "$real_staging"; fi
      rm -f -- "$staging"
    fi ;;
  retire)
    if [ -d "$from/member" ]; then touch -- "$marks/had-data"; fi
    sync -d -- "$marks"
    if [ "$from" = "$fixed" ]; then
      mkdir -p -- "$fixed/$old_name"
      [ -L "$aside" ] || ln -sT -- "$fixed/$old_name" "$aside"
    fi
    if [ -d "$old" ] && [ ! -e "$kept" ]; then mv -T -- "$old" "$kept"; fi
    block=yes ;;
  unretire)
    [ -e "$marks/moving" ] || exit 0
    rm -f -- "$marks/retired"
    sync -d -- "$marks"
    if [ -f "$old" ]; then rm -f -- "$old"; fi
    if [ -e "$kept" ]; then mv -T -- "$kept" "$old"; fi
    if [ "$from" = "$fixed" ]; then
      if [ -d "$fixed/$old_name" ]; then rmdir -- "$fixed/$old_name"; fi
      rm -f -- "$aside"
    fi
    if [ -e "$marks/had-data" ] && [ ! -d "$from/member" ]; then
      echo "the old data that was at $aside/member is missing: there is no data to put back" >&2
      exit 1
    fi
    if [ -d "$new" ] && [ -d "${blocker%/*}/" ] && [ ! -d "$blocker" ]; then block=yes; fi ;;
  enter)
    touch -- "$marks/entering"
    sync -d -- "$marks"
    if [ "$target" = "$planned" ] && [ -f "$blocker" ]; then rm -f -- "$blocker"; fi
    if [ "$target" != "$fixed" ]; then
      mkdir -p -- "$target"
      created=$target
      like=$target/member
    fi
    if [ -n "$created" ] && [ -d "$aside/member" ] && [ ! -L "$aside" ]; then
      chmod --reference="$aside" -- "$created"
    fi
    if [ -e "$real_staging/member" ]; then mv -T -- "$real_staging/member" "$target/member"; fi
    test -d "$target/member/snap" ;;
  leave)
    if [ -e "$marks/retired" ] && [ -e "$marks/had-data" ] && [ ! -d "$aside/member" ]; then
      echo "the old data that was at $aside/member is missing: the new data was not moved away" >&2
      exit 1
    fi
    [ -e "$marks/entering" ] || exit 0
    rm -f -- "$marks/entered"
    sync -d -- "$marks"
    if [ -d "$target/member" ]; then mv -T -- "$target/member" "$real_staging/member"; fi
    if [ "$target" != "$fixed" ] && [ -d "$target" ]; then mv -T -- "$target" "$real_staging/directory"; fi
    block=yes ;;
esac

if [ -n "$like" ]; then
  chown -h --reference="$like" -- "$created"
  if command -v selinuxenabled > /dev/null; then
    if selinuxenabled; then chcon -h --reference="$like" -- "$created"; fi
  fi
fi
if [ -n "$block" ]; then
  echo "runbook moved etcd's data to $new. This file keeps an empty or old cluster from starting here." \
    "Before kubeadm upgrade, set etcd.local.dataDir in the ConfigMap kubeadm-config to that path." > "$marks/blocker"
  cp -T --remove-destination -- "$marks/blocker" "$blocker"
fi
for place in "$created" "$real_staging" "$aside" "$blocker" "$fixed" "$parent/"; do
  if [ -e "$place" ]; then sync -d -- "$place"; fi
done
case $action in
  retire) touch -- "$marks/retired" ;;
  enter) touch -- "$marks/entered" ;;
  leave) rm -f -- "$marks/entering" ;;
esac
sync -d -- "$marks"
