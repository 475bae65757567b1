"""What a host without kubeadm's files gets from a serving member, the donor, in a repair. Pure."""

import stat
from dataclasses import replace

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import capture, needs
from runbook.control_plane.supervisors.kubeadm.capture import CapturedBundle
from runbook.control_plane.supervisors.kubeadm.newcomer import Newcomer
from runbook.hosts.programs import repair_files
from runbook.plan.bundle import Bundle
from runbook.plan.hosts_in_text import mentions
from runbook.plan.plan import ApiServer, Node, Plan
from runbook.plan.services import API_SERVER, COMPONENTS
from runbook.plan.step import Result


def withheld_pods(donor: Node, bundle: Bundle) -> dict[str, str]:
    """Return the static pods that are not copied, each with the reason.

    In a serving cluster, a copy with the donor's identity could take the virtual IP or a BGP session from it.
    """
    reasons = {}
    parsed = needs.parse_pods(bundle)
    missing = needs.missing_files(bundle)
    identity = (donor.address, donor.name)
    for name in sorted(bundle.pods.keys() - set(COMPONENTS)):
        paths = needs.files_of_pod(bundle, name)
        texts = (file for file in bundle.files if file.path in paths and not file.text.startswith("-----BEGIN"))
        if name not in parsed:
            reasons[name] = "runbook cannot read it"
        elif lacking := [need for need in missing if need.pod == name]:
            reasons[name] = f"it needs {listed(lacking)}"
        elif naming := [file.path for file in texts if any(mentions(file.text, word) for word in identity)]:
            reasons[name] = f"the name or the address of {donor.name} is in {listed(naming)}"
    return reasons


def make_newcomer(plan: Plan, index: int, donor: Node, captured: CapturedBundle) -> Newcomer:
    """Return the newcomer of this entry of the repair, with what it gets."""
    bundle = captured.bundle
    pods = withheld_pods(donor, bundle)
    withheld_paths = {path for name in pods for path in needs.files_of_pod(bundle, name)}
    withheld_paths -= {path for name in bundle.pods.keys() - pods.keys() for path in needs.files_of_pod(bundle, name)}
    given = replace(bundle, files=tuple(file for file in bundle.files if file.path not in withheld_paths))
    api = needs.parse_pods(bundle).get(API_SERVER)
    port = (api.api_server if api and api.api_server else ApiServer()).secure_port
    node = plan.node(plan.repair[index].target)
    return Newcomer(given, donor.address, node, repair_files.members_to_join(plan, index), port, captured.socket)


def pack(plan: Plan, index: int, donor: Node, answer: str) -> str:
    """Turn the donor's answer to ``capture.bundle_question`` into the input of issue_files.sh. Raises ParseError."""
    captured = capture.parse(donor, Result(0, answer))
    host = make_newcomer(plan, index, donor, captured)
    if lacks := needs.describe_lacks(host.bundle):
        raise ParseError("; ".join([f"{donor.name} does not give {listed(lacks)}", *captured.causes]))
    programs = {file.path for file in host.bundle.files if file.mode & stat.S_IXUSR}
    return host.pack(equal={need.path for need in needs.find_needs(host.bundle) if need.is_vital} - programs)
