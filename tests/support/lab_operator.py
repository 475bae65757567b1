"""An operator who works on any layout of the lab with a generated plan."""

from pathlib import Path

from runbook.engine.runs.journal import Line
from tests.lab.moments import Moment, Moments
from tests.lab.repair_runs import SSH_CLIENT, on
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes

FILES = """
cd /etc; find systemd/system kubernetes/manifests etcd.env -type d -print -o -exec cksum {} + 2> /dev/null | sort
find /var/lib /var/lib/etcd -maxdepth 1 \\( -name '.*' -o -name '*-runbook?*' \\) ! -empty
find /var/lib -maxdepth 3 -path '/var/lib/etcd-runbook/*' ! -name forks ! -path '*/forks/*.json'
"""


class Operator(LabDriver):
    def logins(self, user: str = "root", hosts: str = "") -> list[str]:
        apart = [f"--host={user}@{host.ip}" for host in self.lab.api_hosts if not host.etcd]
        return [*apart, *super().logins(user, hosts), f"--ssh-transport={SSH_CLIENT}"]

    def init(self, source: str | Path) -> None:
        self.runbook("init", *self.logins(), f"--snapshot={source}", "-o", self.plan, "--force")
        assert "WARNING" not in self.plan.read_text()

    def files(self) -> dict[str, str]:
        """By host, the services' settings, and what a run may leave, except the records of forks."""
        return {host.name: on(self, host.name, FILES) for host in self.lab.hosts}

    def serves(self, era: str) -> None:
        self.lab.wait_healthy(180)
        for node in self.lab.nodes:
            takes_writes(self, node.name)
            assert self.get(node.name, "era") == era

    def mend(self) -> list[str]:
        """Run triage's plans until it recommends nothing, and return its ways."""
        ways: list[str] = []
        while (said := self.triage("-o", "plans"))["recommended"] != "nothing" and len(ways) < 4:
            ways.append(said["recommended"])
            self.runbook("run", self.home / said["ways"][ways[-1]]["plan"], "--yes")
            self.runbook("finish", "--yes")
        return ways

    def killed_at_a_new_moment(self, words: tuple[str | Path, ...], seen: Moments) -> Moment:
        """Return the moment, or () if there was no new one, and the run is killed before its verification."""

        def is_new(line: Line) -> bool:
            return seen.is_new(moment(line)) or line.get("step") == "VerifyCluster"

        seen.draw(self, self.plan)
        self.stops_between_commands = True
        found = moment(self.kill_at(words, is_new, after=len(self.lines())))
        seen.tried.add(found)
        print("killed after", found)
        return found


def moment(line: Line) -> Moment:
    """A changing command has ended on its first host, or a step is done."""
    if line["event"] == "end" and ".do." in line["key"]:
        return line["step"], line["key"].rpartition(".")[2]
    done = (line["event"], line.get("to")) == ("step", "DONE") and line["step"] != "VerifyCluster"
    return (line["step"],) if done else ()
