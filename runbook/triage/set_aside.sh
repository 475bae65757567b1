# Arguments: etcd's data directory and user ID, and the workspaces of runs. Read-only.
# Prints the directories other than its `member`
# that have snap/db: those that runs have set aside, renamed and copied ones, and kubeadm's backups before an upgrade.
# Then it prints `kept FILE` for the newest snapshots in the runs' directories. Anybody can write to /tmp, so each line
# may have the mark of writers.sh. A directory has it if its database or a file of its log does.

export LC_ALL=C
data=${1%/} etcd_user=$2
shift 2
for place in "$data"/.*.old/member "$data"/.*.discarded/member "${data%/*}"/.*.old/member "$data"* "${data%/*}"/*etcd* \
  /var/lib/etcd* /etc/kubernetes/tmp/kubeadm-backup-etcd* /root /tmp /var/tmp /home/* \
  /opt/backup* /var/backups /backup /srv/backup; do
  [ -d "$place" ] || continue
  timeout 3 find "$place/" -xdev -maxdepth 5 \( -name '.?*' -o -path '*[[:cntrl:]]*' \) -prune -o \
    -path '*/snap/db' -type f -print 2> /dev/null
done | sed 's|/snap/db$||' | grep -v -x -F -e "$data/member" | while IFS= read -r member; do
  for file in "$member"/snap/*db "$member"/wal/*.wal; do
    case $file in *[[:cntrl:]]*) ;; *) [ ! -e "$file" ] || printf '%s\n' "$file" ;; esac
  done
done | mark_exposed "$data" "$etcd_user" | awk -F '\t' '
  { sub(/\/[^\/]*\/[^\/]*$/, ""); if (!seen[$NF]++) order[++count] = $NF }
  NF > 1 { marked[$NF] = $0 }
  END {
    for (at = 1; at <= count; at++) {
      if (order[at] in marked) { if (exposed++ < 20) print marked[order[at]] }
      else if (safe++ < 20) print order[at]
    }
  }'
for workspace; do
  find "$workspace/" -maxdepth 3 -type f -uid "$(id -u)" \( -name before-repair.db -o -name snapshot.db \) \
    -printf '%T@ kept %p\n' 2> /dev/null
done | sort -rn | head -n 3 | cut -d ' ' -f 2- | mark_exposed "$data" "$etcd_user"
