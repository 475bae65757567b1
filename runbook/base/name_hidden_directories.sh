# Defines the names of the hidden directories in which a run keeps etcd's data.
#
# `name_hidden_directories TAG` sets them. TAG is the run's ID, with `.back-N` for a rollback that restores. Each name is
# used in etcd's data directory, and in a separate WAL directory. Released versions have left these names on disks, so
# they never change. plan/hidden_directories.py has the names that Python needs.
: for callers "${discarded_name-}" "${new_wal_name-}" "${old_name-}" "${restored_name-}" "${restoring_name-}"
: for callers "${kept_marker-}" "${staging_name-}" "${trash_name-}"

old_ending=.old
discarded_ending=.discarded
kept_marker=kept-by-finish # an empty file in a hidden directory that `runbook finish` has left on purpose
name_hidden_directories() {
  hidden_prefix=.$1
  restoring_name=$hidden_prefix.restoring        # a snapshot is being restored here
  restored_name=$hidden_prefix.restored          # the restored data, until it is put in place
  old_name=$hidden_prefix$old_ending             # the data that was in place before
  discarded_name=$hidden_prefix$discarded_ending # the restored data, after a rollback took it away
  staging_name=$hidden_prefix.new                # stands in for the data directory, with the strategy new-directory
  new_wal_name=$hidden_prefix.wal                # a missing WAL directory, while it is being created
  trash_name=$hidden_prefix.trash                # data that `runbook finish` is deleting
}
