"""The steps that give a host new keys and certificates, and restart what uses them."""

from collections.abc import Iterator, Sequence
from functools import partial, reduce

from runbook.control_plane.supervisors.kubeadm import configured_names, pairs
from runbook.control_plane.supervisors.mixed import in_turn
from runbook.control_plane.supervisors.registry import editor, supervisor
from runbook.hosts.programs import certificate_files, repair_files
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan.services import ETCD
from runbook.plan.step import Action, Command, Probe, Result, Step, Target, Upload
from runbook.repair import scripts
from runbook.repair.steps import host, renewal
from runbook.repair.steps.base import RepairGroup, RepairStep
from runbook.repair.steps.services import MendForRestore
from runbook.restore.actions.host import make_dir, probe_files_absent, remove_files

OLD_PAIRS_DIR = "old-pairs"
"""A directory of the run, with the files that were replaced."""
CA_REPLACED_MARKER = f"{OLD_PAIRS_DIR}.trust"
"""A file that exists if etcd's CA was replaced."""
_OUTPUT_SEPARATOR = "#runbook"


def build_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps. One host is finished before the next one's files change."""
    for entry_index, repair in group.entries:
        yield from (MendBeforePairs(entry_index, repair), ReissueCertificates(entry_index, repair))
        if renewal.restarts_services(group.repairs, entry_index):
            yield renewal.RestartClients(entry_index, repair)


class MendBeforePairs(MendForRestore, id="MendBeforePairs"):
    """As :class:`MendForRestore`: an etcd that fails on its certificates starts at once with new ones."""

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in super().select_targets(nodes, workers) if not target.plan.runs_as.etcd_unit)


class ReissueCertificates(RepairStep, id="ReissueCertificates"):
    """Make new keys on the host, and sign them with the cluster's CAs. The old files stay until `finish`.

    A CA that is not the cluster's is replaced. If it is etcd's, etcd is restarted, because it reads that only once.
    """

    label = "Issue new certificates on {it}"
    changes_short = "certificates and keys"
    undo_short = "put the old ones back"
    state_when_done = "the host has new certificates and keys; the old files are in the run's directory"
    state_when_undone = "the old certificates and keys are back"
    doing_text = "runbook was issuing certificates"

    def do(self, target: Target) -> Sequence[Action]:
        timeout = target.plan.timeouts.command
        work_dir = path_in_run_dir(target, pairs.WORK_DIRECTORY)
        read_files = script(certificate_files.READ_SCRIPT, *pairs.files_to_read(target), timeout=timeout)
        print_separator = Command(("echo", _OUTPUT_SEPARATOR), timeout)
        read_names = configured_names.names_question(target) if target.node.is_api_host else Command(("echo",), timeout)
        read_all = reduce(
            in_turn, (read_files, print_separator, read_names, print_separator, supervisor(target).read_config())
        )
        return [
            *renewal.record_api_readiness(target),
            make_dir(target, pairs.WORK_DIRECTORY),
            *(_copy_ca_from_donor(target, name) for name in pairs.authorities(target)),
            Upload(
                f"{work_dir}/orders",
                "",
                "the certificates' names",
                source_command=_without_follow_up(read_all),
                transform=partial(_format_certificate_orders, target),
            ),
            script(
                scripts.REISSUE,
                work_dir,
                path_in_run_dir(target, OLD_PAIRS_DIR),
                pairs.authorities(target)["etcd-ca"],
                timeout=timeout + repair_files.SIGNING_TIMEOUT,
            ),
            *self._restart_etcd(target),
            self.create_marker(target),
        ]

    def undo(self, target: Target) -> Sequence[Action]:
        old_pairs_dir = path_in_run_dir(target, OLD_PAIRS_DIR)
        is_restarted = renewal.restarts_services(target.plan.repair, self.repair_index)
        pod_restarts = renewal.restart_pods_using(target, old_pairs_dir) if is_restarted else []
        return [
            script(scripts.PUT_PAIRS_BACK, old_pairs_dir, timeout=target.plan.timeouts.command),
            *self._restart_etcd(target),
            *renewal.only_if_file("exists", old_pairs_dir, pod_restarts),
            remove_files(
                target,
                f"{self.id()}.done",
                pairs.WORK_DIRECTORY,
                CA_REPLACED_MARKER,
                f"{OLD_PAIRS_DIR}.absent",
                OLD_PAIRS_DIR,
            ),
        ]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker(target, exists=False) & probe_files_absent(target, pairs.WORK_DIRECTORY, OLD_PAIRS_DIR)

    def _restart_etcd(self, target: Target) -> list[Action]:
        if not (target.node.is_member and renewal.restarts_services(target.plan.repair, self.repair_index)):
            return []
        restart = (*editor(target).save_and_stop(ETCD), *editor(target).edit_etcd(), supervisor(target).start(ETCD))
        guarded = [host.only_with_data(target, action, otherwise="skip") for action in restart]
        return renewal.only_if_file("exists", path_in_run_dir(target, CA_REPLACED_MARKER), guarded)


def _copy_ca_from_donor(target: Target, name: str) -> Upload:
    donor = pairs.find_donor(target, name)
    path = pairs.authorities(donor)[name]
    read_command = script(
        scripts.SHOW_AUTHORITY, path, pairs.key_path(path), timeout=target.plan.timeouts.command, changes=False
    )
    return Upload(
        pairs.donated_ca_path(target, name), "", f"{path} with its key", donor.name, source_command=read_command
    )


def _without_follow_up(command: Command) -> Command:
    """Return the question without its sequel, which could not parse the joined answer."""
    return Command(command.argv, command.timeout, changes=False)


def _format_certificate_orders(target: Target, answer: str) -> str:
    files_output, _, rest = answer.partition(f"\n{_OUTPUT_SEPARATOR}\n")
    names_output, _, config_output = rest.partition(f"\n{_OUTPUT_SEPARATOR}\n")
    api = supervisor(target).parse_config(Result(0, config_output)).api
    orders = pairs.reissue_orders(
        target, certificate_files.parse_host_certificates(files_output), api, configured_names.parse_names(names_output)
    )
    return "".join("\t".join(fields) + "\n" for fields in orders)
