# Each safety rule on each way of replacing data. test_safety_rules.py checks this table.
# A cell is `test:` with a test below tests/unit, or `because:` with the reason why the rule does not apply.

# What leads to each path: the names of procedures, and the options of run, resume and rollback.
paths:
  named source: [kubeadm, systemd, readdress, run --snapshot]
  chosen source: []  # a selector in the plan
  absent node that returns: [run --without, resume --without, rollback --without]
  second restore: []  # a run while another one is open
  late rollback:
  - rollback --discard-writes
  - rollback --from
  - rollback --above
  - rollback --accept-older
  - rollback --drop-uncertain
  - rollback --keep-uncertain
  to restored: [rollback --to-restored]
  new machines: [fresh-hosts]

# These options do not change which data is put in place, or on which hosts.
other options:
- --accept-manifest
- --approve
- --approve-local
- --dry-run
- --give-up
- --ignore-check
- --log-file
- --output
- --pause-at
- --plan
- --skip-step
- --verbose
- --yes

rules:
  A backup that runbook has chosen does not replace a better copy:
    named source: {test: restore/checks/test_newer_disk.py::test_a_named_file_is_not_compared}
    chosen source: {test: control_plane/facts/test_better_copies.py::test_a_directory_that_somebody_has_set_aside_counts}
    absent node that returns: {test: restore/checks/test_newer_disk.py::test_an_absent_node_is_not_searched}
    second restore: {test: control_plane/facts/test_better_copies.py::test_writes_that_a_recorded_restore_has_given_up_do_not_count}
    late rollback: {because: It chooses no backup. It returns to the data that the run has set aside.}
    to restored: {because: It chooses no backup. It returns to the data that the rollback has set aside.}
    new machines: {because: The check new-machines requires hosts without data.}

  A backup that runbook has chosen shares a CA with the hosts:
    named source: {test: restore/checks/test_backups_cluster.py::test_a_named_file_may_have_another_ca}
    chosen source: {test: restore/checks/test_backups_cluster.py::test_a_chosen_backup_with_another_ca_is_refused}
    absent node that returns: {because: It gets the snapshot that was checked against the other hosts.}
    second restore: {test: restore/checks/test_backups_cluster.py::test_a_chosen_backup_with_another_ca_is_refused}
    late rollback: {because: The data is the hosts' own.}
    to restored: {because: That data passed the check when the run began.}
    new machines: {because: They have no CA yet and get the CAs of the backup.}

  Data is removed only on evidence about that very copy:
    named source: {test: operate/test_only_copies.py::test_the_old_data_of_a_restore}
    chosen source: {test: operate/test_only_copies.py::test_the_old_data_of_a_restore}
    absent node that returns: {test: operate/test_kept_files.py::test_a_member_that_returns_is_counted}
    second restore:
      test: operate/test_kept_files.py::test_a_run_that_a_second_restore_has_replaced_is_closed_without_accept
    late rollback: {test: operate/test_only_copies.py::test_the_data_of_a_late_rollback}
    to restored:
      test: operate/test_only_copies.py::test_a_return_to_the_restored_data_keeps_the_disk_that_it_has_passed_over
    new machines: {test: operate/test_only_copies.py::test_the_data_that_a_rollback_has_taken_from_new_machines}

  A database that only etcd has open is saved before etcd is stopped:
    named source:
      test: hosts/programs/test_open_database.py::test_the_step_that_stops_etcd_saves_first[present-a restore]
    chosen source:
      test: hosts/programs/test_open_database.py::test_the_step_that_stops_etcd_saves_first[present-a restore]
    absent node that returns:
      test: hosts/programs/test_open_database.py::test_the_step_that_stops_etcd_saves_first[returning-a restore]
    second restore:
      test: hosts/programs/test_open_database.py::test_the_step_that_stops_etcd_saves_first[present-a restore]
    late rollback:
      test: hosts/programs/test_open_database.py::test_the_step_that_stops_etcd_saves_first[present-a late rollback]
    to restored:
      test: hosts/programs/test_open_database.py::test_the_step_that_stops_etcd_saves_first[present-to-restored]
    new machines: {because: No etcd runs there before the restore.}

  Anybody with the plan can see and remove kept data:
    named source: {test: operate/test_kept_files.py::test_a_colleague_removes_kept_data_with_the_plan_alone}
    chosen source:
      test: control_plane/facts/test_kept_data.py::test_kept_data_is_found_without_a_journal[a restore]
    absent node that returns:
      test: control_plane/facts/test_kept_data.py::test_kept_data_is_found_without_a_journal[an absent node]
    second restore: {test: operate/test_kept_files.py::test_kept_data_stays_while_a_run_has_locked_the_hosts}
    late rollback:
      test: control_plane/facts/test_kept_data.py::test_kept_data_is_found_without_a_journal[a late rollback]
    to restored:
      test: control_plane/facts/test_kept_data.py::test_kept_data_is_found_without_a_journal[to-restored]
    new machines:
      test: control_plane/facts/test_kept_data.py::test_kept_data_is_found_without_a_journal[new machines]

  Objects that would do harm are edited:
    named source: {test: operate/view/test_edits.py::test_the_dry_run_lists_the_edits_and_warns_only_of_the_other_jobs}
    chosen source: {test: engine/test_edits.py::test_one_member_writes_the_edits_before_any_api_server_starts}
    absent node that returns: {test: engine/test_edits.py::test_a_node_that_returns_gets_the_edits_from_the_others}
    second restore: {test: operate/view/test_edits.py::test_a_second_restore_protects_what_only_the_first_runs_old_data_knows}
    late rollback: {test: engine/test_edits.py::test_a_late_rollback_makes_the_edits}
    to restored: {test: engine/test_edits.py::test_a_return_to_the_restored_data_makes_its_own_edits}
    new machines: {test: operate/view/test_edits.py::test_new_machines_get_the_edits_that_the_snapshot_alone_calls_for}

  The fork is recorded in the plan's store:
    named source: {test: operate/test_fork_recording.py::test_the_plans_store_gets_the_record_whatever_the_source}
    chosen source:
      test: operate/test_fork_recording.py::test_the_record_goes_beside_the_snapshots_and_reads_back_whole
    absent node that returns:
      test: operate/test_fork_recording.py::test_the_plans_store_gets_each_fork_of_a_journal[absent-node]
    second restore: {test: operate/test_fork_recording.py::test_a_second_restore_adds_its_record_to_that_of_the_first}
    late rollback:
      test: operate/test_fork_recording.py::test_the_plans_store_gets_each_fork_of_a_journal[late-rollback]
    to restored:
      test: operate/test_fork_recording.py::test_the_plans_store_gets_each_fork_of_a_journal[to-restored]
    new machines:
      test: operate/test_fork_recording.py::test_the_plans_store_gets_each_fork_of_a_journal_on_new_machines

  A record that only the store has does not choose for a plan that requires signatures:
    named source: {because: A named file reads no record.}
    chosen source:
      test: snapshots/sources/test_signatures.py::test_an_unconfirmed_record_does_not_choose_and_either_source_can_be_restored
    absent node that returns: {because: It gets the snapshot that the journal has pinned.}
    second restore:
      test: snapshots/sources/test_signatures.py::test_an_unconfirmed_rollback_does_not_bring_back_what_a_confirmed_restore_gave_up
    late rollback: {because: It restores data from the hosts and reads no record.}
    to restored: {because: It restores data from the hosts and reads no record.}
    new machines: {test: snapshots/sources/test_signatures.py::test_an_unconfirmed_record_does_not_choose_on_new_machines}
