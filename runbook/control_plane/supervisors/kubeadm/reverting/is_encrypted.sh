# Succeeds if a running API server or etcd's database shows encryption at rest, and otherwise fails with 1.
#
# Arguments: etcd's database. Read-only.

database=$1
grep -qsz -e '^--encryption-provider-config' /proc/[0-9]*/cmdline && exit 0
[ $? -le 2 ] || exit 2
[ -f "$database" ] || exit 1
LC_ALL=C grep -qaE 'k8s:enc:(aescbc|aesgcm|secretbox|kms):v[12]:' -- "$database"
