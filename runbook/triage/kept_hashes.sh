# Prints the host's time, and the last hashes that etcd has logged at a compaction.
#
# Arguments: a command that prints the log of the running etcd. Read-only. Asking etcd for one would start a scan if it
# has not kept that hash.

date +%s
"$@" 2>&1 | grep -a -F '"msg":"storing new hash"' | tail -n 2
