"""Check that what a store's URL selects is of this cluster, and the newest data there is."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from runbook.base.text import duration, utc
from runbook.base.untrusted import parse_digits
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, is_node, read_only_command, read_only_script
from runbook.hosts.programs.kubeadm_certificates import kubeconfig_directory, kubernetes_pki_directory
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.chosen_source import BACKUPS_CLUSTER, list_choice_checks
from runbook.plan.finding import OTHER_SOURCES, Finding, Rank, Severity
from runbook.plan.ignoring import ignores_any, mark_ignored
from runbook.plan.known_answers import MISSING_FILE
from runbook.plan.plan import Plan
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.snapshot_url import parse_reference, split_off_unsigned
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.unknown_answer import OWN_QUESTION, UnknownAnswer
from runbook.restore.checks.preflight.cluster_in_use import ClusterInUse
from runbook.restore.checks.preflight.data_loss import find_time_of_data
from runbook.restore.checks.preflight.newer_disk import name_source_past
from runbook.restore.checks.preflight.running_cluster import RUNNING_CLUSTER, find_serving_members, parse_identities
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.sources.foreign.belonging import UNPROVEN, find_objection, public_keys
from runbook.snapshots.sources.newer_places import rank_source_warning

LAST_WRITE_SCRIPT = shell("log_written", "newest_data.WRITTEN")
TOLERATED_LAG_SECONDS = 60
"""Seconds by which a followed log may end before a member's: a follower ships every few seconds, and clocks differ."""
OLD_SOURCE_AGE = timedelta(days=2)
"""Even daily backups have missed a day by then."""


class SnapshotChoice(Check, id="SnapshotChoice"):
    """Choice of the snapshot from the store."""

    rank = Rank.DATA
    advice = "Look at `runbook snapshot list`. To use the shipped log, restore from `STORE?latest`."
    skip_on_catch_up = True
    severity = Severity.WARNS

    def applies(self, plan: Plan) -> bool:
        """Apply to a snapshot from a store, or to one that was built on it and has something to report."""
        snapshot = plan.as_restore.snapshot
        return snapshot.store is not None or bool(snapshot.by_date or snapshot.warnings) or _waives_signature(plan)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report what was found when the snapshot was selected, so that it stands before the question."""
        if _waives_signature(plan):
            saw = "the signature is waived: --snapshot has unsigned=accept, so the data may be forged"
            yield self.warns("", saw, "go on only if you know who has stored this data", {"id": "signature-waived"})
        for warning in plan.as_restore.snapshot.warnings:
            data = {"id": warning.id, "empty": warning.is_about_empty_data}
            yield self.warns("", warning.saw, warning.do, data, rank=rank_source_warning(data))
        if plan.as_restore.snapshot.is_fetched and not plan.as_restore.snapshot.warnings:
            yield self.ok("", plan.as_restore.snapshot.by_date or plan.as_restore.snapshot.display_name)


def _waives_signature(plan: Plan) -> bool:
    _, accepts_unsigned = split_off_unsigned(plan.snapshot_option)
    return accepts_unsigned


class SourceOld(ContentCheck, id="SourceOld"):
    """The data that the source selects is at most two days old."""

    advice = "Look at `runbook snapshot list`: the backups may have stopped, or may go to another store."
    severity = Severity.WARNS
    rank = Rank.DATA

    def applies(self, plan: Plan) -> bool:
        """Apply only to a selector. A file that the user names, and the moment in ``until=``, are old on purpose."""
        source = plan.as_restore.snapshot
        if source.recovery:
            return source.recovery.from_store and not source.recovery.until
        return source.store is not None and not parse_reference(source.source).name

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Warn if the selected data is old. This never blocks, because old data may be all that is left."""
        timestamp = find_time_of_data(plan, content, now)
        if not timestamp:
            return
        age = timedelta(seconds=now - timestamp)
        when = utc(datetime.fromtimestamp(timestamp, UTC))
        if age <= OLD_SOURCE_AGE:
            yield self.ok("", f"the source selects data from {when}")
            return
        saw = f"the source selects data that is {age.days} days old, from {when} [{self.reference()}]"
        yield self.warns("", saw, "check with `runbook snapshot list` whether the backups have stopped")


class FollowedLogEnd(Surveyed, id="FollowedLogEnd"):
    """End of the shipped log, compared with the members' logs."""

    rank = Rank.NEWER_DATA
    reads_data = True
    advice = "Find out why the log ends early. If the members' disks are intact, restore from `member://freshest`."
    skip_on_catch_up = True
    severity = Severity.WARNS
    collectors = (STATUS,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan restores up to the end of the shipped log."""
        recovery = plan.as_restore.snapshot.recovery
        return bool(recovery and recovery.from_store and not recovery.until)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask when the member last wrote to its log."""
        if not is_member(target):
            return ()
        return [
            read_only_script(LAST_WRITE_SCRIPT, target.node.paths.wal_dir or f"{target.node.paths.data_dir}/member/wal")
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn if a member wrote after the end of the shipped log.

        The log's chain of hashes cannot show that its last segments were removed. Only the members can.
        """
        report = plan.as_restore.snapshot.recovery_report or RecoveryReport()
        ends = [note["data"]["end"] for note in report.notes if note["id"] == "followed"]
        if not ends:
            return
        end = datetime.fromisoformat(ends[0])
        lag_by_host = {}
        for node, (last_write,) in hosts_that_answered(answers, plan.members):
            status = member_statuses(answers).get(node)
            lag = (parse_digits(last_write.out.strip()) or 0) - end.timestamp()
            if lag > TOLERATED_LAG_SECONDS and (not status or status.revision > report.revision):
                lag_by_host[node.name] = lag
        if not lag_by_host:
            yield self.ok("", f"no member shows later writes than the shipped log, which ends at {utc(end)}")
            return
        saw = (
            f"the shipped log ends at {utc(end)}, but etcd on {', '.join(lag_by_host)} wrote for another "
            f"{duration(max(lag_by_host.values()))}: log shipping had stopped, or the last segments were removed"
        )
        do = (
            "run `runbook triage`: the source member://freshest has newer data, "
            "unless these members have restarted with an empty database"
        )
        if plan.as_restore.was_compared_with_disks:
            do = "find out why the log ends early; if another disk can be brought back, it may have the later writes"
        yield self.warns("", saw, do, {"end": ends[0], "hosts": list(lag_by_host)})


class BackupsCluster(ContentCheck, id="BackupsCluster"):
    """The backup that runbook chose is from this cluster.

    It must share a CA with the hosts. Another tool's backup must also have the cluster's UID, or else its members.
    """

    rank = Rank.OTHER_CLUSTER
    advice = (
        "Correct `spec.snapshot.from`. `runbook triage` finds the newest backup of this cluster. If the cluster was "
        "reinstalled, or if its CA was replaced, ignore this check."
    )
    guards = "the data of another cluster could replace this cluster's data"
    if_ignored = "this cluster gets the objects of another cluster, and its controllers act on them"
    why_unchanging = (
        "The run is bound to the snapshot's checksum. If another cluster appears on the hosts, "
        "runbook sees that as new data."
    )
    collectors = (STATUS, RUNNING_CLUSTER)
    cluster_facts = (STATUS.field, RUNNING_CLUSTER.field, OWN_QUESTION)
    """All hosts have the same CA, and all members have the same cluster."""

    def applies(self, plan: Plan) -> bool:
        """Apply only if runbook chose the backup.

        A file that a person has named may be from another cluster on purpose, so other checks only warn of it.
        """
        snapshot = plan.as_restore.snapshot
        is_at_hand = snapshot.is_fetched or not snapshot.needs_supply
        return bool(snapshot.by_date) or (is_at_hand and BACKUPS_CLUSTER in list_choice_checks(snapshot))

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Let a CA that cannot be read only warn, unless nothing but its date has chosen the backup."""
        return not plan.as_restore.snapshot.by_date or super().can_do_without(plan, answers, unknown)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the cluster's CA."""
        return [ca_question(target)] if is_node(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Let other CAs pass if `cluster-in-use` is ignored, which already says that another cluster is meant."""
        is_meant = ignores_any(plan, inputs, ClusterInUse.reference())
        for finding in super().judge(plan, inputs, answers):
            yield mark_ignored(finding) if is_meant and finding.is_ignorable else finding

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Compare the backup with the hosts' CA and cluster UID.

        An etcd without kubeadm's ConfigMap may have started empty, so its UID does not count.
        """
        source = plan.as_restore.snapshot
        name = source.by_date or source.display_name
        installed = {node: running for node, running in parse_identities(answers).items() if running.kubeadm_config}
        uids = {running.uid for running in installed.values() if running.uid}
        has_uids = bool(uids and content.identity.uid)
        host_keys = public_keys(ca.out for _, (ca,) in hosts_that_answered(answers, plan.nodes))
        backup_keys = public_keys((*content.authorities, *content.join_authorities, source.bundled_ca))
        has_cas = bool(host_keys and backup_keys)

        # The UID of a cluster that serves is left to the check `cluster-in-use`.
        is_judged_by_uid = has_uids and find_serving_members(answers).isdisjoint(installed)
        is_judged_by_members = not (has_uids or has_cas)
        why = find_objection(content, plan.members, (), uids) if is_judged_by_uid or is_judged_by_members else ""
        if source.by_date and why:
            do = "`runbook triage` finds the newest backup of this cluster; name this one only if you really want it"
            sources = {name_source_past(BACKUPS_CLUSTER, source): "only if you want the data of that other cluster"}
            refusal = self.blocks("", f"the newest good backup is {name}, but {why}", do)
            yield replace(refusal, data={OTHER_SOURCES: sources})
        elif has_cas and host_keys.isdisjoint(backup_keys):
            saw = f"{name} and the hosts have different CAs, so that backup seems to be from another cluster"
            yield self.predicts("", saw, "correct spec.snapshot.from, or the hosts in the plan")
        elif why and is_judged_by_uid:
            yield self.warns("", f"runbook has chosen {name}, but {why}", "make sure that the plan has the right hosts")
        elif is_judged_by_members and not source.fingerprints:  # another check compares those
            saw = f"runbook cannot confirm that {name} is from this cluster: {UNPROVEN}"
            yield self.warns("", saw, "make sure that no other cluster writes its backups there")
        else:
            yield self.ok("", f"runbook found no sign that {name} is from another cluster")


def ca_question(target: Target) -> Command:
    """Return the question for the certificates in Kubernetes' ca.crt. A host without that file prints none."""
    directory = kubeconfig_directory(target.node, kubernetes_pki_directory(target.plan, target.node))
    path = f"{directory}/pki/ca.crt"
    return read_only_command(
        "sed", "-n", "/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p", path, answers=MISSING_FILE
    )
