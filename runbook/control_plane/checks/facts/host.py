"""A host's own files and state, and the configuration that a new machine will get."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from runbook.base.shell import Script
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, SurveyAnswers, Surveyed, on_api_hosts, on_nodes
from runbook.control_plane.facts import credentials
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.collectors import certificates, disks, kubelet, machine, services
from runbook.control_plane.facts.records.certificates import Certificates
from runbook.control_plane.facts.records.machine import DirectoryUse, FileSystem, MachineFacts
from runbook.control_plane.supervisors.kubeadm import control_plane
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane
from runbook.control_plane.supervisors.registry import supervisor
from runbook.control_plane.supervisors.systemd import state
from runbook.hosts.commands import is_member, read_only_script
from runbook.hosts.programs import repair_files
from runbook.hosts.programs.certificate_files import READ_SCRIPT
from runbook.hosts.programs.host_config import HostConfig, MemberConfig
from runbook.hosts.programs.kubeadm_certificates import KUBECONFIG
from runbook.plan import data_directories, repair_order
from runbook.plan.check import Answers, Check
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, Target

API_URLS_SCRIPT = Script("neighbours.SERVER", KUBECONFIG + shell("api_urls", ""))


@dataclass(frozen=True, kw_only=True)
class Configuration(HostConfig):
    """The services' settings. The checks of a supervisor find its files in the ``answer``."""

    answer: Result


def parse_configuration(target: Target, answer: Result) -> Configuration:
    """Parse the answer to the supervisor's ``read_config``."""
    return Configuration(**vars(supervisor(target).parse_config(answer)), answer=answer)


def member_configs(answers: Answers) -> dict[Node, MemberConfig]:
    """Return each member's settings, if readable."""
    return {node: config.member for node, config in CONFIG.of(answers).items() if node.is_member and config.member}


def judge_changed_config(check: Check, target: Target, answer: Result) -> Iterator[Finding]:
    """Yield a check's findings for this answer to ``read_config``; none if it needs more than that."""
    if not (isinstance(check, Surveyed) and check.applies(target.plan) and check.judges_changed_config):
        return
    if check.collectors == (CONFIG,) and check.collectors_on(target) and not check.host_commands(target):
        answers = SurveyAnswers({}, {CONFIG.field: {target.node: parse_configuration(target, answer)}})
        yield from check.judge(target.plan, target.inputs, answers)


def _collect_config(visit: Visit) -> Collecting[Configuration]:
    question = supervisor(visit.target).read_config()
    answer = visit.host_facts.setup.recent_answers.get(question)
    if answer is None:
        answer = (yield {"config": question})["config"]
    return parse_configuration(visit.target, answer)


def _collect_certificates(visit: Visit) -> Collecting[Certificates]:
    """Collect the host's certificates. Unlike triage, read no user's personal kubeconfig, and try no renewal."""
    config = yield from _collect_config(visit)
    files = credentials.list_expected_files(visit.target.plan, visit.target.node, config)
    answers = yield {"files": certificates.question(files)}
    return certificates.parse_answer(files, answers["files"])


def _collect_services(visit: Visit) -> Collecting[object]:
    config = yield from _collect_config(visit)
    return (yield from services.SERVICES.collect(replace(visit, config=config)))


def _service_questions(target: Target) -> list[Command]:
    return [*next(services.SERVICES.collect(Visit(target))).values(), *services.SERVICES.may_ask(target)]


def _collect_kubelet_state(visit: Visit) -> Collecting[str]:
    if visit.host_facts.kubelet:
        return visit.host_facts.kubelet.daemon.state
    return state.parse_state(kubelet.UNIT, (yield {"unit": state.state_question(kubelet.UNIT)})["unit"]).active


def _collect_api_urls(visit: Visit) -> Collecting[list[str]]:
    question = read_only_script(API_URLS_SCRIPT, "/etc/kubernetes/kubelet.conf", visit.target.node.paths.kubeconfig)
    return list(dict.fromkeys((yield {"urls": question})["urls"].out.split()))


CONFIG = Fact("configuration", "the configuration", Cost.LOCAL, _collect_config, on_nodes)
CERTIFICATES = Fact(
    "certificates",
    "the certificates",
    Cost.LOCAL,
    _collect_certificates,
    on_nodes,
    lambda _: [read_only_script(READ_SCRIPT, "$FILES")],
)
API_URLS = Fact("api_urls", "the kubeconfigs", Cost.LOCAL, _collect_api_urls, on_api_hosts)
"""Where the kubelet and the administrator call the API, in this order."""
MACHINE: Fact[MachineFacts] = Fact(**vars(machine.MACHINE))
KUBELET: Fact[object] = Fact(
    **vars(replace(kubelet.KUBELET, collect=kubelet.collect_start, is_needed=kubelet.is_required))
)
KUBELET_UNIT = Fact("kubelet_unit", "the kubelet", Cost.LOCAL, _collect_kubelet_state, KUBELET.is_needed)
"""systemd's word for its state. That is known even if its settings or its log cannot be read."""
SERVICES = Fact("services", "the services", Cost.LOCAL, _collect_services, on_nodes, _service_questions)


def directories_to_write(target: Target) -> disks.Places:
    """Return the directories that the run, or the etcd that it starts, must write to."""
    plan = target.plan
    node = target.node
    directories = [(DirectoryUse.WORKSPACE, node.paths.workspace)]
    if concerns.needs_etcd(plan, node) or concerns.moves_data(plan, node):
        directories += [(DirectoryUse.DATA, path) for path in (node.paths.data_dir, node.paths.wal_dir) if path]
    if concerns.stopped_services(plan, node) & {*plan.pod_services(node)}:
        directories.append((DirectoryUse.CONFIG, node.paths.manifests))
    if concerns.is_renewed(plan, node) or concerns.is_reissued(plan, node):
        directories += [(DirectoryUse.CONFIG, path) for path in repair_files.renewal_directories(target) if path]
    return directories


def _collect_disks(visit: Visit) -> Collecting[dict[str, FileSystem]]:
    """Collect the state of the disks that the plan uses.

    A disk that the plan leaves alone may hang, so it is not examined.
    """
    target = visit.target
    uses = {path: use for use, path in directories_to_write(target)}
    if is_member(target) and not target.plan.repair:
        uses[data_directories.hidden_dirs_parent(target)] = DirectoryUse.DATA
    elif is_member(target) and repair_order.witnesses(target.plan):
        uses[target.node.paths.data_dir] = DirectoryUse.DATA
    disk_by_path = {disk.directory: disk for disk in visit.host_facts.disks.disks} if visit.host_facts.disks else {}
    if unknown_paths := [(use, path) for path, use in uses.items() if path not in disk_by_path]:
        answer = (yield {"disks": disks.question(unknown_paths)})["disks"]
        disk_by_path |= {disk.directory: disk for disk in disks.parse_answer(unknown_paths, answer)}
    return disk_by_path


DISKS = Fact("directories", "the disks", Cost.LOCAL, _collect_disks, on_nodes)


def bundled_control_plane(plan: Plan) -> ControlPlane | None:
    """Return what the bundle says; None if it was not fetched or is unusable, which other findings report."""
    bundle = plan.as_restore.snapshot.bundle
    try:
        return control_plane.parse_as_planned(bundle, plan.fresh_hosts) if bundle else None
    except ParseError:
        return None
