# Defines functions that find disks that are configured but not mounted.
#
# They need `mounts=$(configured | must sort)`, and read /etc and the mount table below $root. They print lines with
# tabs between the fields:
#   unmounted POINT FILE auto|noauto   FILE puts a disk at POINT
# shellcheck disable=SC2016 # awk expands its own $
: from must.sh must no_answer

root='' tab=$(printf '\t')

# Prints POINT, FILE, SOURCE and OPTIONS. A distribution ships units that nobody has enabled, such as tmp.mount.
configured() {
  [ ! -r "$root/etc/fstab" ] || must awk '$1 !~ /^#/ && $2 ~ /^\// {
    line = $2 "\t/etc/fstab\t" $1 "\t" $4; gsub(/\\040/, " ", line); print line }' "$root/etc/fstab"
  own=$root/etc/systemd/system
  for file in "$own"/*.mount "$own"/*.wants/*.mount "$own"/*.requires/*.mount "$root"/run/systemd/system/*.mount; do
    [ -f "$file" ] && [ -r "$file" ] && [ ! -c "$own/${file##*/}" ] || continue
    FILE=${file#"$root"} awk -F '[ \t]*=[ \t]*' '{ gsub(/^[ \t]+|[ \t\r]+$/, ""); is[$1] = $2 }
      END { if (is["Where"]) print is["Where"] "\t" ENVIRON["FILE"] "\t" is["What"] "\t" is["Options"] }' "$file" ||
      no_answer awk
  done
} 2> /dev/null

# Arguments: POINT and OPTIONS. The sandbox of a service binds a directory onto itself, which only looks like a disk.
# That is a guess, so it needs MAY_BE_SANDBOXED, which is never set where a missing disk would stop a restore.
is_mounted() {
  POINT=$1 OPTIONS=,$2, awk '{ device[$1] = $3; top[$1] = $4; at[$1] = point = $5; gsub(/\\040/, " ", point) }
    point == ENVIRON["POINT"] && !/ - autofs / { parent[$1] = $2; is_btrfs[$1] = / - btrfs / }
    END {
      for (id in parent) {
        if (!ENVIRON["MAY_BE_SANDBOXED"] || ENVIRON["OPTIONS"] ~ /,r?bind,/) exit 0
        if (is_btrfs[id] && ENVIRON["OPTIONS"] ~ /,subvol/) exit 0
        below = parent[id]
        itself = top[below] "/" substr(at[id], length(at[below]) + 1) "/"
        own = top[id] "/"
        gsub(/\/+/, "/", itself)
        gsub(/\/+/, "/", own)
        if (id == below || device[id] != device[below] || own != itself) exit 0
      }
      exit 1
    }' "$root/proc/self/mountinfo"
}

# Arguments: POINT, FILE and OPTIONS.
name_if_unmounted() {
  disk_point=$1
  disk_file=$2
  disk_options=$3
  case ,$disk_options, in *,x-systemd.automount,*) when=auto ;; *,noauto,*) when=noauto ;; *) when=auto ;; esac
  is_mounted "$disk_point" "$disk_options" || printf 'unmounted\t%s\t%s\t%s\n' "$disk_point" "$disk_file" "$when"
}

# Sets `real` to a path without links. Most have none, and need no program.
resolve() {
  unresolved=$1
  real=$unresolved part=$unresolved
  case $unresolved/ in
    [!/]* | *//* | */.*) ;;
    *) while [ -n "$part" ] && [ ! -L "$part" ]; do part=${part%/*}; done ;;
  esac
  [ -z "$part" ] || real=$(must readlink -m -- "$unresolved")
}

# Arguments: a path, and whether to follow a bind mount to its source. Unrelated mount points are left alone, because
# that would hang on a dead NFS server.
# The function calls itself, which would overwrite a named variable, so its two arguments stay numbered.
unmounted_above() {
  resolve "$1"
  printf '%s\n' "$mounts" | while IFS=$tab read -r point file source options; do
    point=${point%/}
    case $1/$real/ in */"${point##*/}"/*) ;; *) continue ;; esac
    [ -n "$point" ] || continue
    case ,$options, in *,bind,* | *,rbind,*) ;; *) ! is_mounted "$point" "$options" || continue ;; esac
    point=$(must readlink -m -- "$point")
    case $real/ in "$point"/*) ;; *) continue ;; esac
    case $2,$options, in follow*,bind,* | follow*,rbind,*) unmounted_above "$source" no ;; esac
    name_if_unmounted "$point" "$file" "$options"
  done
}

# Prints the disks that may hold backups. cloud-init lists a scratch disk at /mnt, even if there is none. Without a
# mount table, as on a system other than Linux, every disk would look as if it were not mounted.
configured_for_backups() {
  [ ! -r "$root/proc/self/mountinfo" ] || configured | must sort | must grep -v "^/mnt$tab.*comment=cloudconfig"
}

# Arguments: directories. Names the disks that would hold one of them, or a folder in it. Call it after reading the
# directories, because that mounts an automounted disk.
unmounted_around() {
  mounts=$(configured_for_backups)
  for directory in "$@"; do
    [ -n "$directory" ] || continue
    unmounted_above "$directory" follow
    printf '%s\n' "$mounts" | while IFS=$tab read -r point file source options; do
      case ${point%/} in
        "$directory"/* | "$real"/*) # readlink would hang on a dead mount
          is_mounted "${point%/}" "$options" || name_if_unmounted "$(readlink -m -- "$point")" "$file" "$options" ;;
      esac
    done
  done
}
