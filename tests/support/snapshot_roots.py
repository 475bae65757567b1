"""Snapshots that contain the cluster's root certificates."""

from tests.support.snapshot_content import POD, plan_with_history
from tests.support.snapshot_file import text


def with_roots(tmp_path, *names):
    users = {name: text(1, name) + text(3, b"root") for name in (b"root", *names)}
    return plan_with_history(tmp_path, [(2, POD, b"{}")], auth={b"authEnabled": b"\x01"}, authUsers=users)
