"""What the preview and the question say of new addresses, and of a new endpoint."""

from runbook.base.text import listed
from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target


def describe_moves(plan: Plan) -> list[tuple[str, str]]:
    """Return the moves and the endpoint, each with its label."""
    moves = (
        f"{move.node} from {move.old_address or 'the one in its settings'} to {plan.node(move.node).address}"
        for move in plan.readdress
    )
    return [(label, text) for label, text in (("address", listed(moves)), ("endpoint", plan.endpoint)) if text]


def describe_edited_files(plan: Plan) -> list[tuple[str, str]]:
    """Return the row of the files that may change, apart from the manifests."""
    nodes = [Target(plan, RunInputs(), node) for node in plan.api_hosts] if describe_moves(plan) else []
    paths = dict.fromkeys(
        path for target in nodes for path in (*addresses.new_names(target), *addresses.edits_by_file(target))
    )
    return [("may edit", listed(paths))] if paths else []
