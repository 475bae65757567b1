# Searches the host for files that may be former versions of the control plane's manifests.
#
# Arguments: the manifests directory, then the workspaces of runs. Read-only. Prints the host's time, and then for each
# file that may be a former manifest: a time at which its content was current, when it was put there, and its path.
# For a place that did not answer in time, it prints `slow PATH`.
# A static pod runs as root, so only files count that nobody else can have written.
: from find_places.sh find_places

export LC_ALL=C
live=$1
top=${live%/*}
shift
files() { # PLACE DEPTH
  searched=$1
  depth=$2
  timeout "$((3 * ${RUNBOOK_TIME_SCALE:-1}))" find -H "$searched" -xdev -maxdepth "$depth" \
    \( -name 'kubeadm-*dryrun*' -o -name 'kubeadm-upgraded-*' \) -prune -o \
    -type f -uid "$(id -u)" ! -perm /022 -size -256k -size +0 ! -name '*.sw?' ! -name '*.fenced' ! -name '*.removed' \
    \( -name '*etcd*' -o -name '*api*' -o -name '*controller*' -o -name '*scheduler*' \) \
    \( -name '*.y*ml*' -o -name '*.bak*' -o -name '*.back*' -o -name '*.orig' -o -name '*.old' \) \
    -exec grep -q -e containers {} \; -printf '%Ts %Cs %p\n' 2> /dev/null
  [ $? != 124 ] || printf '\nslow %s\n' "$searched"
}
date +%s
exec 3>&1
{
  find_places "$top" "$top?*" /root '/home/*' /tmp /var/tmp '/opt/backup*' /var/backups /backup /srv/backup |
    while IFS= read -r place; do
      case $place in /*) files "$place" 4 ;; *) printf '%s\n' "$place" ;; esac
    done
  for workspace; do
    for place in "$workspace"/*/manifests; do files "$place" 1; done
  done
} | while IFS= read -r line; do
  case $line in '') continue ;; 'slow '*) printf '%s\n' "$line" >&3; continue ;; esac
  current=${line%% *} line=${line#* }
  saved=${line%% *} path=${line#* }
  case $path in
    "$live"/.* | "$live"/*/*) ;;
    "$live"/*) continue ;;
    */kubeadm-backup-manifests-*/*)
      stamp=$(echo "$path" | sed -E 's|.*-manifests-(....-..-..)-(..)-(..)-(..).*|\1 \2:\3:\4|')
      if stamp=$(date -d "$stamp" +%s 2> /dev/null); then current=$stamp; fi ;;
  esac
  printf '%s %s %s\n' "$current" "$saved" "$path"
done | sort -u | sort -rn | head -n 80
