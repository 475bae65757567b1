# Prints the host's boot ID, and a secret that only root on this host can work out.
#
# Arguments: "local" or "remote", and etcd's private key. A remote host is only read. If runbook runs on this host, the
# disk also has the copy that the secret protects, so the secret is a random one in memory.

set -u
where=$1
etcd_key=$2
file=$etcd_key
if [ "$where" = local ]; then
  file=/run/runbook-copies.key
  [ "$(stat -f -c %T /run)" = tmpfs ] || exit 1
  umask 077
  [ -s "$file" ] || head -c 64 /dev/urandom > "$file"
fi
[ -s "$file" ] && secret=$(sha256sum < "$file") || exit 1
echo "boot:$(cat /proc/sys/kernel/random/boot_id)"
# A backup of /etc/kubernetes has the key, but not the machine's ID.
{ echo "runbook copies $secret"; cat /etc/machine-id 2> /dev/null; } | sha256sum
