"""A host's address and login settings: plain data, so that it can be sent to a sender process as JSON."""

import json
import os
from dataclasses import asdict, dataclass, field, replace

from runbook.base.ip_versions import with_port
from runbook.plan.plan import Node, RepairPlan, RestorePlan, Ssh
from runbook.plan.step import RunInputs, Target
from runbook.plan.time_limit import DEFAULT_COMMAND_TIMEOUT
from runbook.plan.transport import NODE_FILE

HOST_OPTION = "--host"
"""The option that names a host if there is no plan. Its target has no snapshot."""


@dataclass(frozen=True)
class Address:
    """One host to reach. ``name`` is its name in the plan, ``host`` its SSH destination; times are in seconds."""

    name: str
    host: str
    user: str | None = "root"
    port: int | None = 22
    identity_file: str | None = None
    known_hosts_file: str = "~/.ssh/known_hosts"
    jump: str | None = None
    sudo: str = "auto"
    connect_timeout: float = 10.0
    transport: str = "auto"
    user_is_default: bool = False
    """The user may still change; see :mod:`runbook.hosts.default_user`."""
    user_replaces_root: bool = False
    """The plan names no user, and the SSH configuration has set another one than root."""
    named_by: str = "`host` in the plan"
    """The place where a person wrote ``host``, for messages."""
    node_file: str = field(default="", compare=False, repr=False)
    """The file in which a run has recorded the host's node. It is no part of the login."""
    command_timeout: float = DEFAULT_COMMAND_TIMEOUT
    """Scales the built-in time limits of the commands on this host."""

    @classmethod
    def from_target(cls, target: Target) -> Address:
        """Return the address of a run's target."""
        place = target.host
        ssh = target.host.ssh
        address = cls.from_ssh(place.name, place.host, ssh)
        if (
            isinstance(place, Node) and target.inputs.user_at_machine != RunInputs.user_at_machine
        ):  # only a run has a holder
            address = replace(address, node_file=f"{target.run_dir}/{NODE_FILE}")
        has_plan_file = target.plan.text or isinstance(target.plan, RestorePlan | RepairPlan)
        return address if has_plan_file else replace(address, named_by=HOST_OPTION)

    @classmethod
    def from_ssh(cls, name: str, host: str, ssh: Ssh) -> Address:
        """Return the address of any host, from the plan's settings."""
        return cls(
            name=name,
            host=host,
            user=ssh.user,
            port=ssh.port or None,  # 0 without a plan: ~/.ssh/config then has the port, as for ssh itself
            identity_file=str(ssh.identity_file) if ssh.identity_file else None,
            known_hosts_file=str(ssh.known_hosts_file),
            jump=ssh.jump,
            sudo=ssh.sudo,
            connect_timeout=ssh.connect_timeout,
            transport=ssh.transport,
            user_is_default=ssh.user_is_default,
            command_timeout=ssh.command_timeout,
        )

    def jump_host(self, destination: str) -> Address:
        """Return the jump host ``[user@]host[:port]``, reached with the same key and known hosts.

        If ``destination`` has no user or port, they come from ``~/.ssh/config``, as with ``ssh -J``. A hop has an empty
        ``jump``; :mod:`runbook.hosts.route` finds the way to it.
        """
        user, _, host_and_port = destination.rpartition("@")
        host = host_and_port
        port = ""
        if host_and_port.startswith("["):
            host, _, tail = host_and_port[1:].partition("]")
            port = tail.lstrip(":")
        elif host_and_port.count(":") == 1:
            host, _, port = host_and_port.partition(":")
        named_by = "--jump" if self.named_by == HOST_OPTION else "`jump` in the plan"
        if not self.jump:
            named_by = "`ProxyJump` in ~/.ssh/config"
        return replace(
            self,
            name=f"jump host {host}",
            host=host,
            user=user or None,
            port=int(port or 0) or None,
            jump="",
            user_replaces_root=False,
            named_by=named_by,
        )

    @property
    def is_jump_host(self) -> bool:
        """True for an address from :meth:`jump_host`."""
        return self.jump == ""

    @property
    def is_local(self) -> bool:
        """True if the host is this machine."""
        return self.transport == "local"

    @property
    def uses_sudo(self) -> bool:
        """True if commands are run with sudo."""
        is_root = os.geteuid() == 0 if self.is_local else self.user == "root"
        return self.sudo == "always" or (self.sudo == "auto" and not is_root)

    @property
    def root_remedy(self) -> str:
        """The end of a message about a user who cannot log in or become root; "" if the plan has chosen that user."""
        if not self.user_replaces_root:
            return ""
        return f"; your SSH configuration has chosen {self.user}, so for root, add `ssh.user: root` to the plan's spec"

    @property
    def label(self) -> str:
        """Name and destination, for messages."""
        if self.is_local:
            return f"{self.name} (this machine)"
        return f"{self.name} ({with_port(self.host, self.port or 22)})"

    def to_json(self) -> str:
        """Return one line of JSON, for a sender process."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> Address:
        """Parse an address that :meth:`to_json` has written."""
        return cls(**json.loads(text))
