"""Check the data directory: that a rename can swap it, its owner, mode and label, and leftovers of earlier runs."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from runbook.base.pasting import format_command
from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import CONFIG, member_configs
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, read_only_script, ssh_command
from runbook.hosts.programs.host_config import MemberConfig
from runbook.plan import data_directories
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import ADVICE_FOR_LATER, EARLIER_RUN_DATA, NO_OLD_DATA, SETTLED_BY_RESTORE, Finding, Rank
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.host_lock import plan_name_in
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, RunInputs, Target

DIRECTORIES_SCRIPT = shell("data_directories", "mounts.LOOK")

_LEFTOVER_KINDS = (HiddenDirectory.RESTORING, HiddenDirectory.RESTORED, HiddenDirectory.OLD, HiddenDirectory.DISCARDED)
_LEFTOVER_ENDINGS = "|".join(re.escape(kind.value) for kind in _LEFTOVER_KINDS)
_LEFTOVER = re.compile(rf"\.(?P<run>.+-\d{{8}}t\d{{6}}z-[0-9a-f]{{4}})(?:{_LEFTOVER_ENDINGS})")
OWNER_SCRIPT = shell("data_owner", "ownership.LOOK")


@dataclass
class _Directory:
    """One directory; ``facts`` maps the script's keywords to their values."""

    path: str
    facts: dict[str, str] = field(default_factory=dict)
    hidden: list[str] = field(default_factory=list)
    kept: list[str] = field(default_factory=list)
    """Those of the hidden directories that `finish` has left on purpose."""


def _parse_directories(text: str) -> list[_Directory]:
    directories: list[_Directory] = []
    for line in text.splitlines():
        word, _, rest = line.partition(" ")
        if word == "path":
            directories.append(_Directory(rest))
        elif directories and word == "hidden":
            directories[-1].hidden.append(rest)
        elif directories and word == "kept":
            directories[-1].kept.append(rest)
        elif directories:
            directories[-1].facts[word] = rest
    return directories


class DataDirectory(Check, id="DataDirectory"):
    """The old data can be moved aside, and no earlier run left data."""

    advice = "Make the directory `member` a plain directory on the same file system."
    guards = "the run might move only a part of the old data aside, and a rollback could not bring it back"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the type, the mount points and the hidden files of the data directory and the WAL directory."""
        if not (is_member(target) and concerns.moves_data(target.plan, target.node)):
            return ()
        return [
            read_only_script(
                DIRECTORIES_SCRIPT, data_directories.data_dir_before_swap(target), target.node.paths.wal_dir
            )
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if a rename cannot move the data aside.

        The directory itself may be a mount point, because only its children are renamed.
        """
        for node, (result,) in hosts_that_answered(answers, plan.members):
            directories = _parse_directories(result.out)
            if not result.ok or len(directories) != (2 if node.paths.wal_dir else 1):
                saw = f"cannot examine {node.paths.data_dir}: {result.tail()}"
                yield self.blocks(
                    node.name, saw, f"check the directory: {ssh_command(node, 'ls', '-la', node.paths.data_dir)}"
                )
                continue
            obstacles = [text for directory in directories for text in self._find_obstacles(node, directory)]
            if obstacles:
                do = (
                    "make `member` a real directory, not a link or mount point, on the same file system; to check: "
                    f"{ssh_command(node, 'ls', '-la', node.paths.data_dir)}"
                )
                yield self.blocks(node.name, "; ".join(obstacles), do + concerns.suggest_leaving_out(plan, node))
            elif plan.repair or inputs.generation.is_rollback:
                yield self.ok(node.name, "the data can be set aside")
            else:
                yield from self._judge_content(plan, node, inputs, directories)

    def _find_obstacles(self, node: Node, directory: _Directory) -> Iterator[str]:
        if "other" in directory.facts:
            yield f"{directory.path} is not a directory, or is a broken link"
        if "member-link" in directory.facts:
            yield f"{directory.path}/member is a symbolic link: a rename would move the link, not the data"
        if "member-mounted" in directory.facts:
            yield f"{directory.path}/member is a mount point: it cannot be renamed"
        elif "member" in directory.facts and directory.facts["member"] != directory.facts.get("directory"):
            yield f"{directory.path}/member is not on the same file system as {directory.path}"
        if "inside" in directory.facts:
            mount_point = directory.facts["inside"]
            yield f"{mount_point} is a mount point inside etcd's data: a reboot would undo a rename of the data"
        if directory.path == node.paths.wal_dir and f"{directory.path}/".startswith(
            f"{node.paths.data_dir.rstrip('/')}/member/"
        ):
            yield f"the WAL directory {directory.path} is inside {node.paths.data_dir}/member, which the run replaces"

    def _judge_content(
        self, plan: Plan, node: Node, inputs: RunInputs, directories: Sequence[_Directory]
    ) -> Iterator[Finding]:
        data_directory, *_ = directories
        has_member = "member" in data_directory.facts
        missing = [directory.path for directory in directories if "directory" not in directory.facts]
        if missing:
            do = "no action needed if the disk was lost; otherwise correct spec.paths in the plan"
            data = SETTLED_BY_RESTORE if has_member else NO_OLD_DATA
            yield self.warns(
                node.name, f"{listed(missing)} is missing: there is no old data to keep", do, data, rank=Rank.ROLLBACK
            )
        elif not has_member:
            do = "no action needed if the data was lost; otherwise correct spec.paths.dataDir in the plan"
            saw = f"{data_directory.path} has no directory `member`: there is no old data to keep"
            yield self.warns(node.name, saw, do, NO_OLD_DATA, rank=Rank.ROLLBACK)
        leftovers = (_LEFTOVER.fullmatch(name) for directory in directories for name in directory.hidden)
        runs = dict.fromkeys(leftover["run"] for leftover in leftovers if leftover)
        earlier_runs = [run for run in runs if run != inputs.run]
        if earlier_runs:
            commands = "; ".join(dict.fromkeys(_format_removal(plan, run, directories) for run in earlier_runs))
            saw = f"{node.paths.data_dir} contains data of earlier runs: {listed(earlier_runs)}"
            do = f"once this restore is finished, remove this data if you no longer need it: {commands}"
            yield self.warns(node.name, saw, do, EARLIER_RUN_DATA, rank=Rank.MINOR)
        elif not missing and has_member:
            yield self.ok(node.name, "; ".join(map(_describe_directory, directories)))


def _format_removal(plan: Plan, run: str, directories: Sequence[_Directory]) -> str:
    """Return the command that removes an earlier run's data. A plain `finish` does nothing for a closed run."""
    is_kept = any(run in name for directory in directories for name in directory.kept)
    if not is_kept:
        return f"runbook finish {run}"
    is_of_plan = plan_name_in(run) == plan.name  # a plan's file works on any machine, and a run's ID only on its own
    return format_command(t"runbook finish {str(plan.file) if is_of_plan else run} --discard-kept")


def _describe_directory(directory: _Directory) -> str:
    link = f", a link to {directory.facts['link']}" if "link" in directory.facts else ""
    kind = "mount point" if "mounted" in directory.facts else "directory"
    return f"{directory.path} is a {kind}{link}; the restore replaces only its content"


def _is_another_user(member: MemberConfig, uid: str) -> bool:
    """Return True if etcd could not use the files of this user. Other checks report a name that the host lacks."""
    runs_as = member.account.user if member.user is None else str(member.user)
    return member.account.is_limited and uid.isdecimal() and runs_as.isdecimal() and int(uid) != int(runs_as)


class Ownership(Surveyed, id="Ownership"):
    """Etcd can use data with the current owner, mode and label."""

    advice = "Set `spec.restore.owner`, or correct the directory's mode."
    if_ignored = "etcd cannot open the restored data, and the run halts with the cluster down"
    collectors = (CONFIG,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the owner, mode and label of the data directory, which are the model for the new data."""
        user = "" if target.plan.as_restore.owner == "keep" else target.plan.as_restore.owner.partition(":")[0]
        return [read_only_script(OWNER_SCRIPT, target.node.paths.data_dir, user)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report a wrong owner, mode or label.

        ``ServicesStart`` tests the access to the directories, and the owner that ``keep`` would copy.
        """
        configs = member_configs(answers)
        for node, (result,) in hosts_that_answered(answers, plan.members):
            rows = (line.partition(" ") for line in result.out.splitlines())
            facts = {keyword: value for keyword, _, value in rows}
            findings = list(self._find_faults(plan, node, configs.get(node), facts))
            yield from findings
            owner = (facts.get("member") or facts.get("owner") or "").split()
            if owner and not findings:
                label = f", label {facts['label']}" if "label" in facts else ""
                yield self.ok(node.name, f"{node.paths.data_dir} belongs to {':'.join(owner[:2])}{label}")

    def _find_faults(
        self, plan: Plan, node: Node, member: MemberConfig | None, facts: Mapping[str, str]
    ) -> Iterator[Finding]:
        path = node.paths.data_dir
        if "no-chcon" in facts:
            saw = f"SELinux is enabled ({facts.get('label')}), but the host has no chcon to label the new data"
            command = ssh_command(node, "ls", "-lZ", path)
            do = f"install coreutils with SELinux support on the host; to see the labels: {command}"
            yield self.blocks(node.name, saw, do)
        if member and _is_another_user(member, facts.get("planned", "")):
            saw = f"{member.file_name} runs etcd as the user {member.account.user}"
            saw += f", who could not use data that belongs to {plan.as_restore.owner}"
            yield self.blocks(node.name, saw, f'set spec.restore.owner to "{member.account.owner}"')
        owner_and_mode = facts.get("owner", "").split()
        mode = owner_and_mode[-1] if owner_and_mode else ""
        if mode and not mode.endswith("00"):
            saw = f"{path} has mode {mode} instead of 700, so other users can reach the cluster's Secrets"
            do = f"correct the mode after this run: {ssh_command(node, 'chmod', '700', path)}"
            yield self.warns(node.name, saw, do, ADVICE_FOR_LATER, rank=Rank.MINOR)
