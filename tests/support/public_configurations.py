"""Set a lab's only member up as an installer or a guide does, and bring it into the state of an incident."""

import posixpath
import shlex
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from runbook.lab import Lab
from runbook.lab.layout import GUEST
from tests.support.patience import PATIENT, eventually

IP = "10.0.1.10"
MANIFESTS = "/etc/kubernetes/manifests"
SAVED_PKI = "/root/pki"
SNAPSHOT = "/root/snapshot.db"
TLS_FLAGS = ("trusted-ca-file", "cert-file", "key-file")


@dataclass
class Configuration:
    """One entry of a file of cases. With `volumes`, etcd is a static pod; otherwise it is a unit."""

    source: str
    state: str
    settings: dict[str, Any]
    form: str = "flags"  # or spaced-flags, flags-in-a-variable, environment, environment-file, config-file
    file: str = ""  # the file that has the settings, for those forms that need one
    clients: str = f"https://{IP}:2379"  # the URLs to listen on, of which the first is advertised; "" for the defaults
    peers: str = f"https://{IP}:2380"
    endpoint: str = ""  # what the API server uses, if that is not the advertised URL
    tls: list[str] = field(default_factory=list)  # CA, certificate and key
    peer_tls: list[str] = field(default_factory=list)  # if they differ
    disk: str = ""  # a mount point
    prepare: str = ""  # a further command of the installer
    program: str = "/usr/local/bin/etcd"
    service: dict[str, Any] = field(default_factory=dict)  # keys of the unit
    volumes: dict[str, str] = field(default_factory=dict)  # the host's path for each one in the container
    pod: dict[str, Any] = field(default_factory=dict)
    container: dict[str, Any] = field(default_factory=dict)

    def flags(self) -> dict[str, Any]:
        flags: dict[str, Any] = {}
        if self.clients:
            flags["listen-client-urls"] = self.clients
            flags["advertise-client-urls"] = self.clients.split(",")[0]
        if self.peers:
            flags["listen-peer-urls"] = self.peers
            flags["initial-advertise-peer-urls"] = self.peers
            flags["initial-cluster"] = f"{self.settings['name']}={self.peers}"
        for side, files in self.tls_by_side().items():
            section = {**dict(zip(TLS_FLAGS, files, strict=True)), "client-cert-auth": True}
            if self.form == "config-file":
                flags[f"{side}-transport-security"] = section
            else:
                prefix = "peer-" if side == "peer" else ""
                flags |= {prefix + name: value for name, value in section.items()}
        return flags | self.settings

    def tls_by_side(self) -> dict[str, list[str]]:
        sides = {"client": self.tls} if self.tls else {}
        if self.tls and self.peers.startswith("https:"):
            sides["peer"] = self.peer_tls or self.tls
        return sides

    def on_host(self, path: str) -> str:
        for inside, outside in self.volumes.items():
            if f"{path}/".startswith(f"{inside.rstrip('/')}/"):
                return outside + path.removeprefix(inside.rstrip("/"))
        return posixpath.join(self.service.get("WorkingDirectory", "/"), path) if path else ""

    @property
    def owner(self) -> str:
        security = self.pod.get("securityContext", {}) | self.container.get("securityContext", {})
        if user := self.service.get("User"):
            return f"{user}:"
        return f"{security.get('runAsUser', 0)}:{security.get('runAsGroup', 0)}"


def load(file: Path) -> dict[str, Configuration]:
    cases = yaml.safe_load(file.read_text().replace("//IP:", f"//{IP}:"))
    return {name: Configuration(**keys) for name, keys in cases.items()}


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


class ConfiguredMember:
    """The host, as its administrator sees it. Nothing here uses runbook's own readers."""

    def __init__(self, lab: Lab, configuration: Configuration) -> None:
        self.lab = lab
        self.config = configuration
        self.endpoint = configuration.endpoint or configuration.clients.split(",")[0]
        self.data_dir = configuration.on_host(configuration.settings["data-dir"])
        self.wal_dir = configuration.on_host(configuration.settings.get("wal-dir") or "")

    def sh(self, text: str, given: str | None = None) -> str:
        return self.lab.exec("m1", ["sh", "-ec", f"umask 022; {text}"], given, timeout=180, check=True).stdout.strip()

    def write(self, path: str, text: str) -> None:
        self.sh(f"mkdir -p {posixpath.dirname(path)}; cat > {path}", text)

    def etcdctl(self, *words: str) -> str:
        tls = [f"--cacert={SAVED_PKI}/ca.crt", f"--cert={SAVED_PKI}/server.crt", f"--key={SAVED_PKI}/server.key"]
        options = [f"--endpoints={self.endpoint}", *PATIENT, *(tls if self.endpoint.startswith("https:") else [])]
        return self.sh(shlex.join(["etcdctl", *options, *words]))

    def is_ready(self) -> bool:
        return self.sh("kubectl --kubeconfig /etc/kubernetes/admin.conf get --raw /readyz") == "ok"

    def install(self, snapshot: Path) -> None:
        """Replace the lab's etcd, and keep its content. The key `era` is `kept` in the snapshot, and `lost` in etcd."""
        self.lab.exec_bytes("m1", ["sh", "-c", f"cat > {SNAPSHOT}"], self.lab.snapshot(snapshot).read_bytes())
        self.stop_pods()
        self.stop()
        self.sh(f"rm -rf /var/lib/etcd /etc/etcd.env; mv /etc/kubernetes/pki/etcd {SAVED_PKI}")
        if user := self.config.service.get("User"):
            self.sh(f"id {user} || {{ groupadd -g 895 {user}; useradd --system -u 899 -g {user} {user}; }}")
        if disk := self.config.disk:
            self.sh(f"mkdir -p {disk}; mount -t tmpfs -o size=2g,mode=700 disk {disk}")
        self._install_certificates()
        self._configure_etcd()
        self._configure_api_server()
        self.restore_by_hand(f"--wal-dir={self.wal_dir}" if self.wal_dir else "")
        self.sh(f"chown -R {self.config.owner} {self.data_dir} {self.wal_dir}; {self.config.prepare}")
        self.start()
        self.sh("systemctl start kubelet")
        eventually("the API server is ready", self.is_ready, within=120, every=2)
        self.etcdctl("put", "era", "kept")
        self.etcdctl("snapshot", "save", SNAPSHOT)
        snapshot.write_bytes(self.lab.exec_bytes("m1", ["cat", SNAPSHOT]).stdout)
        self.etcdctl("put", "era", "lost")

    def enter_state(self) -> None:
        """After a deletion or a restore by hand, the administrator tries to start etcd again."""
        state = self.config.state
        if state != "healthy":
            self.stop()
        if state in ("data-deleted", "restored-by-root"):
            self.sh(f"rm -rf {self.wal_dir} {self.data_dir}{'/*' if self.config.disk == self.data_dir else ''}")
            if state == "restored-by-root":
                self.restore_by_hand()
            self.start()

    def stop_pods(self) -> None:
        self.sh("systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp")

    def stop(self) -> None:
        if self.config.volumes:
            self.stop_pods()
        else:
            self.sh("systemctl stop etcd")

    def start(self) -> None:
        self.sh(f"systemctl start {'kubelet' if self.config.volumes else 'etcd'}")

    def restore_by_hand(self, option: str = "") -> None:
        name = self.config.settings["name"].replace("%m", "$(cat /etc/machine-id)").replace("%H", "m1")
        peer = self.config.flags().get("initial-advertise-peer-urls", "http://localhost:2380")
        member = f"--name {name} --initial-cluster {name}={peer} --initial-advertise-peer-urls {peer}"
        self.sh(f"mkdir -p {posixpath.dirname(self.data_dir.rstrip('/'))}")
        self.sh(f"etcdutl snapshot restore {SNAPSHOT} --data-dir {self.data_dir} {member} {option}")

    def _install_certificates(self) -> None:
        for files in self.config.tls_by_side().values():
            ca, certificate, key = map(self.config.on_host, files)
            self.sh(
                f"install -D -m 644 {SAVED_PKI}/ca.crt {ca}; install -D -m 644 {SAVED_PKI}/server.crt {certificate};"
                f"install -D -m 600 {SAVED_PKI}/server.key {key}; chown {self.config.owner} {key}"
            )

    def _configure_etcd(self) -> None:
        config = self.config
        flags = config.flags()
        arguments = [f"--{name}={_text(value)}" for name, value in flags.items()]
        variables = {}
        if config.form == "spaced-flags":
            arguments = [word if word.endswith("=true") else word.replace("=", " ", 1) for word in arguments]
        elif config.form == "flags-in-a-variable":
            self.write(config.file, f"DAEMON_ARGS={' '.join(arguments)}\n")
            arguments = ["$DAEMON_ARGS"]
        elif config.form == "config-file":  # the lab's API server needs the gateway
            self.write(config.on_host(config.file), yaml.safe_dump(flags | {"enable-grpc-gateway": True}))
            arguments = ["--config-file", config.file]
        elif config.form.startswith("environment"):
            variables = {f"ETCD_{name.upper().replace('-', '_')}": _text(value) for name, value in flags.items()}
            arguments = []
        if config.form == "environment-file":
            self.write(config.file, "".join(f'{name}="{value}"\n' for name, value in variables.items()))
            variables = {}
        if config.volumes:
            self._write_manifest(arguments, variables)
        else:
            self._write_unit(arguments, variables)

    def _write_unit(self, arguments: list[str], variables: dict[str, str]) -> None:
        program = self.config.program
        keys = {"ExecStart": " \\\n  ".join([program, *arguments]), "Restart": "always"} | self.config.service
        lines = ["[Service]"]
        lines += [f'Environment="{name}={value}"' for name, value in variables.items()]
        lines += [f"{key}={_text(value)}" for key, value in keys.items()]
        self.write("/etc/systemd/system/etcd.service", "\n".join(lines) + "\n")
        self.sh(f"rm /usr/local/bin/etcd; [ -e {program} ] || install -D {GUEST}/bin/etcd {program}")
        self.sh("systemctl daemon-reload")

    def _write_manifest(self, arguments: list[str], variables: dict[str, str]) -> None:
        manifest = yaml.safe_load(self.sh(f"cat {MANIFESTS}/etcd.yaml"))
        container = {
            "name": "etcd",
            "image": manifest["spec"]["containers"][0]["image"],
            "command": ["etcd", *arguments],
            "env": [{"name": name, "value": value} for name, value in variables.items()],
            "volumeMounts": [],
        }
        volumes = []
        for number, (inside, outside) in enumerate(self.config.volumes.items()):
            container["volumeMounts"].append({"name": f"volume-{number}", "mountPath": inside})
            volumes.append({"name": f"volume-{number}", "hostPath": {"path": outside, "type": "DirectoryOrCreate"}})
        spec = {"hostNetwork": True, "containers": [container | self.config.container], "volumes": volumes}
        manifest["spec"] = spec | self.config.pod
        manifest["metadata"].pop("annotations")
        self.write(f"{MANIFESTS}/etcd.yaml", yaml.safe_dump(manifest))

    def _configure_api_server(self) -> None:
        edits = [f"s|--etcd-servers=.*|--etcd-servers={self.endpoint}|"]
        if self.endpoint.startswith("https:"):
            self.sh(f"install -D -m 644 {SAVED_PKI}/ca.crt /etc/kubernetes/pki/etcd/ca.crt")
        else:
            self.sh("rm /etc/kubernetes/pki/apiserver-etcd-client.*")
            edits.append("/--etcd-.*file=/d")
        self.sh(f"sed -i '{'; '.join(edits)}' {MANIFESTS}/kube-apiserver.yaml")
