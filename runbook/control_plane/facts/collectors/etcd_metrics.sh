# Prints the host's time, and etcd's metrics of disk syncs, leader changes and the quota.
#
# Arguments: a curl command for etcd's metrics.

echo "now $(date +%s)"
"$@" | grep -E '^(etcd_disk_wal_fsync_|etcd_server_(leader_changes|proposals_pending|quota_)|process_start_time)'
