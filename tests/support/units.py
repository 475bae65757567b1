"""What a host answers about its units, and the units of the layouts that people have."""

import base64
import fnmatch
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from runbook.control_plane.supervisors.systemd import unit
from runbook.control_plane.supervisors.systemd.unit import Unit

PKI = "/etc/kubernetes/pki/etcd"
DEBIAN = """[Service]
Environment=DAEMON_ARGS=
Environment=ETCD_NAME=%H
Environment=ETCD_DATA_DIR=/var/lib/etcd/default
EnvironmentFile=-/etc/default/%p
User=etcd
ExecStart=/usr/bin/etcd $DAEMON_ARGS
"""


@dataclass(frozen=True)
class FakeUnit:
    """`files` has the unit's own file first. `facts` replace those of an enabled unit that is loaded."""

    files: Mapping[str, str]
    facts: Mapping[str, str] = field(default_factory=dict)
    script: str = ""
    running: Mapping[str, str] | None = None
    """The variables of its process."""
    version: str = "etcd Version: 3.5.24\n"

    @property
    def name(self) -> str:
        return next(iter(self.files)).rpartition("/")[2]

    def changed(self, old: str, new: str) -> FakeUnit:
        assert any(old in text for text in self.files.values())
        return replace(self, files={path: text.replace(old, new) for path, text in self.files.items()})

    def answer(self) -> str:
        origin = next(iter(self.files))
        own = {path: text for path, text in self.files.items() if path.startswith(origin)}
        text, program = "".join(own.values()), re.findall(r"ExecStart=-?(/\S+)", "".join(own.values()))[-1]
        patterns = re.findall(r"EnvironmentFile=-?(\S+)", text.replace("%p", "etcd").rpartition("File=\n")[2])
        facts = {"Id": self.name, "LoadState": "loaded", "ActiveState": "active", "UnitFileState": "enabled"}
        facts |= {
            "FragmentPath": origin,
            "ExecStart": f"{{ path={program} ; argv[]={text.rpartition('Start=')[2]!r} }}",
        }
        parts = [("begin", self.name, "".join(f"{key}={value}\n" for key, value in {**facts, **self.facts}.items()))]
        parts += [("file", *one) for one in own.items()]
        parts += [("variables", p, self.files[p]) for pattern in patterns for p in fnmatch.filter(self.files, pattern)]
        parts += [("config", path, text) for path, text in self.files.items() if path.endswith(".yml")]
        parts += [("script", program, self.script) if self.script else ("program", program, self.version)]
        parts += [("machine", "", "host cp1.example\n" + "user 105\n" * ("User=etcd" in text))]
        if self.running is not None:
            parts += [("arguments", "", f"{program}\n")]
            parts += [("environment", "", "".join(f"{key}={value}\n" for key, value in self.running.items()))]
        return "".join(
            f"unit-{kind} {_b64(name)} {_b64(text)}\n" for kind, name, text in [*parts, ("end", self.name, "")]
        )

    def parsed(self) -> Unit:
        return unit.parse_units(self.answer())[self.name]


def _b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def kubespray(name: str, ip: str, *, unit: str = "etcd", ports: tuple[int, int] = (2379, 2380)) -> FakeUnit:
    """A member with its settings in an environment file. The certificates are those of the healthy cluster."""
    clients, peers = (f"https://{ip}:{port}" for port in ports)
    values = {
        "NAME": name,
        "DATA_DIR": f"/var/lib/{unit}",
        "ADVERTISE_CLIENT_URLS": clients,
        "LISTEN_CLIENT_URLS": f"{clients},https://127.0.0.1:{ports[0]}",
        "INITIAL_ADVERTISE_PEER_URLS": peers,
        "LISTEN_PEER_URLS": peers,
        "INITIAL_CLUSTER": ",".join(f"m{n + 1}=https://10.0.1.1{n}:{ports[1]}" for n in range(3)),
        "TRUSTED_CA_FILE": f"{PKI}/ca.crt",
        "CERT_FILE": f"{PKI}/server.crt",
        "KEY_FILE": f"{PKI}/server.key",
    }
    service = f"[Service]\nUser=root\nRestart=always\nEnvironmentFile=/etc/{unit}.env\nExecStart=/usr/local/bin/etcd\n"
    variables = "".join(f"ETCD_{key}={value}\n" for key, value in values.items())
    return FakeUnit({f"/etc/systemd/system/{unit}.service": service, f"/etc/{unit}.env": variables})


def with_flags(program: str, *flags: str) -> FakeUnit:
    """A unit with its flags on continued lines."""
    command = " \\\n  ".join([f"/opt/kube/bin/{program}", *flags])
    return FakeUnit({f"/etc/systemd/system/{program}.service": f"[Service]\nExecStart={command}\n"})
