"""A new user who is logged in on the only control plane, with the files of a cron script."""

import pytest

from tests.cluster.real import shipped
from tests.lab import console
from tests.lab.console import BACKUPS, SUDO, USER, next_command, sh, type_in
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real


@pytest.mark.nodes(1)
def test_on_the_host(responder: RealDriver) -> None:
    """No Python, no SSH key, a noexec /tmp, and sudo with a password. The newest of three backups is cut short."""
    lab, host = responder.lab, responder.lab.nodes[0].name
    console.add_user(lab, host)
    console.copy_program(lab, host, shipped.program("runbook"))
    oldest = lab.snapshot(responder.home / "oldest.db")
    early, late = responder.snapshot_between_writers()
    console.leave_backups(lab, host, oldest, responder.snapshot, lab.snapshot(responder.home / "newest.db"))
    before = responder.left()
    with console.hardened(lab, host):
        assert not sh(lab, host, f"find /root /home/{USER} -name 'id_*'")
        responder.destroy()
        shown = type_in(lab, host, "sudo ./runbook triage", SUDO)
        assert BACKUPS[-1].rpartition("/")[2] in shown, "the damaged file is named"
        with responder.outage("run"):
            shown = type_in(lab, host, next_command(shown, "run"), SUDO)
        assert (early.lost(), late.stored(), responder.era()) == (set(), {}, "kept")
        responder.judge("run")
        type_in(lab, host, next_command(shown, "finish"), SUDO)
    sh(lab, host, f"rm {' '.join(BACKUPS)}")
    assert responder.left() == before
