"""The reference id of every error, with its cause and remedy. ``docs/errors.md`` is generated from this."""

from __future__ import annotations

from collections.abc import Mapping

from runbook.base.drill_references import DRILL
from runbook.base.k3s_references import K3S
from runbook.base.object_references import OBJECTS
from runbook.base.recovery_references import RECOVERY
from runbook.base.usage_references import USAGE

ERRORS: Mapping[str, tuple[str, str]] = {
    **USAGE,
    **DRILL,
    **K3S,
    **OBJECTS,
    **RECOVERY,
    "absent-node-behind": (
        "The run continued without a node, and that node's steps are still pending.",
        "Bring the node back and type `runbook resume RUN`, or close the run: `runbook finish RUN --accept`.",
    ),
    "absent-node-not-caught-up": (
        "An absent node is back, but one of its pending steps failed.",
        "On that node, fix the problem that the message shows. Then type `runbook resume RUN`.",
    ),
    "absent-node-silent": (
        "A node that the run continued without still does not answer.",
        "Bring the node back, then type `runbook resume RUN`.",
    ),
    "backup-plan-needed": (
        "The command needs a backup plan, but got the URL of a store.",
        "Give the path of the plan (`kind: EtcdBackup`).",
    ),
    "cannot-roll-back": (
        "A host does not answer, or its data or manifests have changed since this run.",
        "Do what the message says for that host. If a later run restored the cluster, roll back that run first.",
    ),
    "checks-failed": (
        "A check found a problem that would make the restore fail or lose data. No host was changed.",
        "Fix each blocking finding, then check again: `runbook preview --check PLAN`.",
    ),
    "cluster-name-needed": (
        "The URL of a store does not say which cluster the snapshot belongs to.",
        "Add `--name CLUSTER`, or give a backup plan instead of the URL.",
    ),
    "cluster-not-serving": (
        "`finish` would remove a copy of the data, but not every host confirms that the cluster works.",
        "Repair the hosts in the message, then type `runbook finish RUN` again. To finish anyway, add `--accept`.",
    ),
    "consent-needed": (
        "Clients have written to the restored cluster. A rollback discards these writes.",
        "To roll back anyway, add `--discard-writes`. If etcd answers, the writes are saved as a snapshot first.",
    ),
    "data-was-served": (
        "Clients may have used the restored data. Putting the old data back unchanged would break their watches.",
        "Type `runbook rollback RUN --discard-writes`. It gives the old data higher revisions than clients have seen.",
    ),
    "digest-differs": (
        "The plan, the snapshot, the runbook version or the absent nodes changed after the preview was approved.",
        "Read the preview again, and approve its new digest.",
    ),
    "discovery-no-valid-plan": (
        "The settings found on the hosts do not make a valid plan.",
        "On the hosts, correct the settings that the message lists. Or write the plan by hand, from `plans/ha.yaml`.",
    ),
    "distribution-unsupported": (
        "The hosts run a Kubernetes distribution other than kubeadm.",
        "Restore the cluster with that distribution's own command.",
    ),
    "etcd-external": (
        "etcd does not run as a static pod on the control planes.",
        "runbook restores stacked etcd only. Restore an external etcd with its own tools.",
    ),
    "etcd-manifest-unreadable": (
        "runbook cannot read a host's etcd.yaml reliably.",
        "Write the flags as kubeadm does: one `--flag=value` per line.",
    ),
    "file-exists": (
        "The output file already exists. It is never overwritten.",
        "Choose another file, or move the existing one away.",
    ),
    "file-unreadable": (
        "A file given as an option cannot be read.",
        "Check its path and permissions.",
    ),
    "file-unwritable": (
        "The output file cannot be written.",
        "Choose a directory that exists, has free space, and that you can write to.",
    ),
    "host-given-twice": (
        "Two `--host` options are the same machine.",
        "Give each control-plane host once.",
    ),
    "host-invalid": (
        "The value of `--host` or `--jump` is not a host.",
        "Write HOST, USER@HOST or USER@HOST:PORT.",
    ),
    "host-locked": (
        "A restore has locked the host, so runbook takes no snapshot or plan from it.",
        "Finish or roll back that run. See `runbook status RUN` on the machine that started it.",
    ),
    "host-silent": (
        "A host does not answer, and it may have data that no other host has.",
        "Bring the host back and type `runbook resume RUN`. To continue without the host, add `--without NODE`.",
    ),
    "hosts-contradict": (
        "The hosts have contradicting records of the run, and no version has a majority.",
        "Name another host of the run with `--host`, or find out which host has the right record.",
    ),
    "hosts-not-prepared": (
        "Some hosts are not prepared yet, so the cluster was not stopped.",
        "Type `runbook resume RUN`. It prepares the remaining hosts, then continues.",
    ),
    "identity-invalid": (
        "The file has no usable private key, or a recipient is not a valid public key.",
        "Give a file with an age identity or an SSH private key. Or correct the recipient in the message.",
    ),
    "identity-unreadable": (
        "The file with the private keys for decryption cannot be read.",
        "Check its path and permissions.",
    ),
    "journal-damaged": (
        "The run's journal on this machine is damaged or was edited.",
        "Rebuild the journal from the copies on the hosts: `runbook adopt --host HOST`.",
    ),
    "journal-incomplete": (
        "A host has journal lines of this run that this machine does not have.",
        "Rebuild the journal from the copies on the hosts: `runbook adopt --host HOST`.",
    ),
    "journal-key-missing": (
        "This machine no longer has the key that signs the run's journal.",
        "Restore that key from a backup, or take the run over: `runbook adopt --host HOST`.",
    ),
    "journal-unwritable": (
        "The run's journal cannot be written on this machine, so the run stopped.",
        "Free some disk space on this machine, then type `runbook resume RUN`.",
    ),
    "lab-not-up": (
        "The plan belongs to a lab that is not running.",
        "Start the lab: `runbook lab up`. Or use a plan for real hosts.",
    ),
    "later-release": (
        "A later release of runbook wrote this sidecar, log segment or evidence. The file is not damaged.",
        "Upgrade runbook on this machine.",
    ),
    "listen-address-unusable": (
        "The status page cannot be served at the address of `--listen`.",
        "Give an IP address of this machine and a free port, such as 0.0.0.0:8443.",
    ),
    "listen-needs-tls": (
        "Other machines may read the status page over TLS only.",
        "Add `--tls CERTIFICATE KEY`. In a network that you trust, you can add `--insecure` instead.",
    ),
    "local-checks-differ": (
        "The digest does not match the local checks that wait for approval.",
        "Read the checks, and approve the digest that `runbook status RUN` shows.",
    ),
    "locks-not-released": (
        "The run succeeded, but a host is still locked.",
        "Type `runbook resume RUN` once that host answers.",
    ),
    "login-files-missing": (
        "This machine cannot read a file that is needed to log in to a host.",
        "Put the key or known-hosts file where the plan expects it, or correct the plan.",
    ),
    "manifest-changed": (
        "A static pod manifest on a host changed after the run saved it.",
        "Put the saved copy back, as the message shows. To accept the new file, add `--accept-manifest NODE`.",
    ),
    "manifest-not-accepted": (
        "The changed manifest would make the restore fail, or could not be saved.",
        "Correct the file on that host, or put the saved copy back.",
    ),
    "member-address-unreachable": (
        "A member advertises an address that the other hosts cannot reach.",
        "Correct `--initial-advertise-peer-urls` in that host's etcd.yaml.",
    ),
    "member-name-twice": (
        "Two hosts have the same `--name` in etcd.yaml.",
        "Give only one of the two hosts, or correct the name in etcd.yaml.",
    ),
    "no-etcd-manifest": (
        "A host has no etcd.yaml.",
        "Give control-plane hosts only. If a restore moved the manifest away, put it back first.",
    ),
    "no-host-answers": (
        "No host answered.",
        "Check network, user, key and host keys with the `ssh` command in the message.",
    ),
    "no-journal-on-hosts": (
        "No host has a usable journal of the run.",
        "Name all control-plane hosts with `--host`, and the workspace if the plan sets `spec.paths.workspace`.",
    ),
    "no-member-fit": (
        "No member of the cluster can provide a snapshot now.",
        "The message shows the problem of each member. Fix one of them.",
    ),
    "no-plan-on-hosts": (
        "No host has the plan that was approved for the run.",
        "Name the other hosts too, with `--host`. Or copy the plan from the machine where the run began.",
    ),
    "no-run-known": (
        "This machine has no record of any run by this user.",
        "Use the machine and the user with which the run began, or take the run over: `runbook adopt`.",
    ),
    "node-holds-snapshot": (
        "The snapshot is on a node that `--without` leaves out.",
        "Set `spec.snapshot.from` to a copy of the snapshot in another place.",
    ),
    "no-undo": (
        "The repair has removed or promoted a member, or compacted etcd's history. No rollback can take that back.",
        "Type `runbook resume RUN`. If the repair cannot be finished, end it with `runbook rollback RUN --give-up`.",
    ),
    "node-needed": (
        "`--without` names a node on which the repair has steps, or the last member through which it can talk to etcd.",
        "Bring the node back. Otherwise roll the repair back, and type `runbook triage`.",
    ),
    "node-unknown": (
        "The plan has no node of that name.",
        "Use a name from `spec.nodes`.",
    ),
    "not-verified": (
        "The cluster was restored, but a check afterwards failed.",
        "Fix the problem and type `runbook resume RUN`. It checks again.",
    ),
    "nothing-to-resume": (
        "There is nothing to resume: the run was refused or rolled back.",
        "Start a new run from the plan.",
    ),
    "nothing-to-return-to": (
        "There is no restored data to return to.",
        "`--to-restored` works only after `runbook rollback --discard-writes`.",
    ),
    "origin-invalid": (
        "An option about the origin of the snapshot is invalid.",
        "Correct `--member`, `--etcd` or `--pki`.",
    ),
    "other-version": (
        "The run is of a later release of runbook, or of 0.1.0, whose runs this version only reports and finishes.",
        "Install that version next to this one, with the command that the message prints.",
    ),
    "outcome-not-shown": (
        "According to a copy of the journal the run has ended, but the hosts are in another state.",
        "First correct the hosts that the message lists.",
    ),
    "outcome-unknown": (
        "Only a copy of the journal says how the run ended, and not every host has confirmed it.",
        "Type the same command once all hosts answer.",
    ),
    "plan-invalid": (
        "The plan has errors. No host was contacted.",
        "Correct each line in the message, then type `runbook validate PLAN`.",
    ),
    "plan-pinned": (
        "The new plan changes settings that are fixed for the whole run.",
        "Change only settings for connections, timeouts, verification and webhooks.",
    ),
    "removal-begun": (
        "`runbook finish` has started to remove the old data, so the run cannot be rolled back.",
        "Type `runbook finish RUN` to complete it.",
    ),
    "removal-incomplete": (
        "Some files could not be removed from a host.",
        "Type `runbook finish RUN` again once the host answers.",
    ),
    "rollback-refused": (
        "The rollback could not be prepared. The run is unchanged.",
        "Follow the message, then start the rollback again.",
    ),
    "rollback-stuck": (
        "A step could not be undone on a host.",
        'On that host, type the commands under "By hand". Then type the rollback command again.',
    ),
    "rollback-undone": (
        "A rollback was cancelled. The run is in the same state as before the rollback.",
        "Type `runbook status RUN` to see the pending steps.",
    ),
    "run-active": (
        "Another process is working on this run.",
        "Wait until that process has finished, or stop it.",
    ),
    "run-ambiguous": (
        "Several runs match the name.",
        "Type more of the run's ID. `runbook runs` lists all runs.",
    ),
    "run-continued-elsewhere": (
        "Another process had continued this run. It can no longer change the hosts.",
        "Read the current state of the run, then resume it or roll it back.",
    ),
    "run-directory-gone": (
        "The run's directory is missing on a host.",
        "Find out who removed it. To continue without this host, type `runbook resume RUN --without NODE`.",
    ),
    "run-ended-elsewhere": (
        "The run was finished on another machine.",
        "There is nothing left to do here. Ask the person who took the run over.",
    ),
    "run-locked": (
        "Another run has locked a host.",
        "Finish or roll back that run first. The message shows who started it.",
    ),
    "run-moved-on": (
        "The state of the run changed while the command waited for confirmation.",
        "See the current state: `runbook status RUN`.",
    ),
    "run-never-began": (
        "The run ended before its first step.",
        "Start a new run.",
    ),
    "run-not-finished": (
        "The run is not complete.",
        "Resume it or roll it back first.",
    ),
    "run-plan-edited": (
        "The run's copy of the plan was edited on this machine.",
        "Put the original back, as the message shows. To change settings, use `runbook resume RUN --plan FILE`.",
    ),
    "run-plan-missing": (
        "The run's copy of the plan is missing on this machine.",
        "Put the plan back as the message shows, or take the run over: `runbook adopt --host HOST`.",
    ),
    "run-settings-edited": (
        "The file with the run's changed settings was edited on this machine.",
        "Set them again: `runbook resume RUN --plan FILE`.",
    ),
    "run-taken-over": (
        "Another machine has taken the run over.",
        "Continue on that machine. Take the run back only if that machine is lost.",
    ),
    "run-unknown": (
        "This machine has no run of that name.",
        "`runbook runs` lists the runs of this machine and user.",
    ),
    "schedule-invalid": (
        "The plan lacks settings that the schedule needs.",
        "Correct each line in the message.",
    ),
    "several-clusters": (
        "The hosts belong to different clusters.",
        "Give the hosts of one cluster only.",
    ),
    "snapshot-altered": (
        "The stored snapshot does not match its sidecar file: one of them was changed or damaged.",
        "Use another snapshot.",
    ),
    "snapshot-argument-invalid": (
        "The value of `--snapshot` is neither a file nor a URL.",
        "Give a path, host://NODE/PATH, or a store's URL, such as s3://BUCKET/PREFIX.",
    ),
    "snapshot-invalid": (
        "The file is not an intact snapshot, or cannot be restored in this form.",
        "Choose another snapshot. If the file is packed, unpack it as the message shows.",
    ),
    "snapshot-locked": (
        "The stored snapshot is encrypted, and no key that was given can decrypt it.",
        "Give the file with the private key: `--identity-file FILE`, or RUNBOOK_AGE_IDENTITY.",
    ),
    "snapshot-node-unknown": (
        "The node in host://NODE/… is not one of the hosts.",
        "Use one of the names in the message.",
    ),
    "snapshot-not-found": (
        "The snapshot file does not exist.",
        "Check the path. The message shows how to list the directory.",
    ),
    "snapshot-not-pinned": (
        "The plan uses the latest snapshot, which can change, so a digest cannot approve it.",
        "Set a fixed snapshot, or its sha256, in the plan before you approve a digest.",
    ),
    "snapshot-save-failed": (
        "The member did not provide a snapshot.",
        "Fix the problem in the message, then try again.",
    ),
    "snapshot-unavailable": (
        "The snapshot cannot be downloaded from its store, or is not intact.",
        "Fix the problem in the message, then type the same command again.",
    ),
    "snapshot-unreadable": (
        "The snapshot file cannot be read.",
        "Check its path and permissions.",
    ),
    "state-directory-unwritable": (
        "The directory for the journals cannot be created.",
        "Set RUNBOOK_STATE_DIR to a directory that you own.",
    ),
    "step-failed": (
        "A step failed, or a host did not answer in time. The run has halted.",
        "Fix the problem in the message, then type `runbook resume RUN`, or go back with `runbook rollback RUN`.",
    ),
    "store-failed": (
        "The store did not answer, or refused the request. No incomplete file is left in the store.",
        "Check the store's URL, the credentials and the network.",
    ),
    "store-url-invalid": (
        "The URL does not name a store or a snapshot.",
        "Write file:///DIRECTORY, s3://, gs:// or az://BUCKET/PREFIX.",
    ),
    "takeover-unknown-to-hosts": (
        "This machine could not record its takeover of the run on any host.",
        "Try again once the hosts answer.",
    ),
    "too-many-absent": (
        "Only a minority of the nodes may be left out.",
        "Bring a node back, or write a plan for a single surviving node.",
    ),
    "tools-upload-unreadable": (
        "The directory in `spec.tools.upload` has none of etcdctl, etcdutl and crictl, or one that cannot be read.",
        "Put both programs there, or give another directory.",
    ),
}
