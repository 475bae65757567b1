# Argument: etcd's data directory. Read-only. Prints the directories other than its `member` that have snap/db: renamed
# and copied ones, and kubeadm's backups before an upgrade. Only files of root or of the data's owner count, because
# anybody can write to /tmp. Hidden directories belong to runs, and `runbook rollback` brings these back.

export LC_ALL=C
data=${1%/}
owner=$(stat -L -c %u -- "$data" 2> /dev/null)
for place in "$data"* "${data%/*}"/*etcd* /etc/kubernetes/tmp/kubeadm-backup-etcd* /root /tmp /var/tmp /home/* \
  /opt/backup* /var/backups /backup /srv/backup; do
  [ -d "$place" ] || continue
  timeout 3 find "$place/" -xdev -maxdepth 5 -name '.?*' -prune -o -path '*/snap/db' -type f \
    \( -uid 0 -o -uid "${owner:-0}" \) -print 2> /dev/null
done | sed 's|/snap/db$||' | grep -v -x -F -e "$data/member" | awk '!seen[$0]++' | head -n 20
