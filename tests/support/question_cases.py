"""The situations in which the question before a restore is shown."""

from runbook.hosts.programs.key_listing import LIST_SCRIPT
from tests.support.healthy_cluster import change_answer, fixed_answer, listing


def accident(lines: list[str]) -> None:
    lines[:] = [line for line in lines if not line.startswith(("roles", "secrets", "pods 2"))]
    lines[:] = [line.replace("minions 9 9", "minions 9 99") for line in lines]
    lines += [f"configmaps {at} {at} shop/order-{at}" for at in range(100, 486)]
    lines += [f"{kind} 500 500 shop/web" for kind in ("deployments", "replicasets", "secrets", "services/specs")]


CASES = {
    "accident": change_answer(LIST_SCRIPT, fixed_answer(listing(accident)), on="m1"),
    "unchanged": change_answer(LIST_SCRIPT, fixed_answer(listing()), on="m1"),
    "dead": change_answer(LIST_SCRIPT, fixed_answer("plain\nfailed context deadline exceeded\n"), on=""),
}
