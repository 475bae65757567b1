# Arguments: etcd's data directory, and the workspaces of runs. Read-only. Prints the directories other than its `member`
# that have snap/db: those that runs have set aside, renamed and copied ones, and kubeadm's backups before an upgrade.
# Only files of root or of the data's owner count, because anybody can write to /tmp. Then it prints `kept FILE` for the
# newest snapshots in the runs' directories.

export LC_ALL=C
data=${1%/}
shift
owner=$(stat -L -c %u -- "$data" 2> /dev/null)
for place in "$data"/.*.old/member "$data"/.*.discarded/member "${data%/*}"/.*.old/member "$data"* "${data%/*}"/*etcd* \
  /var/lib/etcd* /etc/kubernetes/tmp/kubeadm-backup-etcd* /root /tmp /var/tmp /home/* \
  /opt/backup* /var/backups /backup /srv/backup; do
  [ -d "$place" ] || continue
  timeout 3 find "$place/" -xdev -maxdepth 5 -name '.?*' -prune -o -path '*/snap/db' -type f \
    \( -uid 0 -o -uid "${owner:-0}" \) -print 2> /dev/null
done | sed 's|/snap/db$||' | grep -v -x -F -e "$data/member" | awk '!seen[$0]++' | head -n 20
for workspace; do
  find "$workspace/" -maxdepth 3 -type f -uid "$(id -u)" \( -name before-repair.db -o -name snapshot.db \) \
    -printf '%T@ kept %p\n' 2> /dev/null
done | sort -rn | head -n 3 | cut -d ' ' -f 2-
