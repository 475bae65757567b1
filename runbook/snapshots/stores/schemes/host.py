"""A directory on a node of the plan."""

from runbook.plan.plan import Plan, StoreLocation
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.host import HostStore
from runbook.snapshots.stores.stall_warning import Tell


def open_store(location: StoreLocation, hosts: Plan | None, tell: Tell) -> Store:
    """Return the store at ``location``. Raises StoreTrouble for a node that is not in the plan."""
    node, _, directory = location.url.partition("://")[2].partition("/")
    if hosts is None or node not in (plan_node.name for plan_node in hosts.nodes):
        raise StoreTrouble(f"{location.url}: node {node} is not in the plan", "use the name of a node in the plan")
    return HostStore(hosts, node, f"/{directory}")
