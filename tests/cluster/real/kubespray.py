"""etcd under systemd, with the paths, names and modes that Kubespray uses. Its playbooks do not run here.

Each host also has the cluster for events. `control_plane_as_units` makes units of the static pods, as kubeasz has them.
"""

import shutil
from typing import Any

import yaml

from runbook.lab import Lab
from runbook.lab.layout import Host
from runbook.plan.services import API_AND_CONTROLLERS
from tests.cluster.real.building import Parts

SSL = "/etc/ssl/etcd/ssl"
UNITS = "/etc/systemd/system"
CLUSTERS = {"etcd": (2379, 2380), "etcd-events": (2383, 2382)}
"""Each unit with its ports for clients and for peers."""
ISSUE = """
umask 077; mkdir -p "$0"; cd "$0"; names=$1; shift
key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650"
openssl req -x509 $key -subj /CN=etcd-ca -keyout ca-key.pem -out ca.pem
for name in "$@"; do
  openssl req -x509 $key -subj "/CN=etcd-$name" -keyout "$name-key.pem" -out "$name.pem" -CA ca.pem -CAkey ca-key.pem \
    -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth,serverAuth -addext "subjectAltName=$names"
done
tar -c . | base64
"""


def is_used(lab: Lab) -> bool:
    return (lab.dir / "kubespray").exists()


def set_up(lab: Lab, parts: Parts) -> dict[str, Any]:
    """Start the members. Return what this changes in kubeadm's ClusterConfiguration."""
    (lab.dir / "kubespray").touch()
    first = lab.nodes[0]
    names = ",".join(["DNS:localhost", "IP:127.0.0.1", *(f"IP:{host.ip}" for host in lab.nodes)])
    files = [f"{kind}-{host.name}" for kind in ("member", "admin", "node") for host in lab.nodes]
    archive = lab.exec(first.name, ["sh", "-ec", ISSUE, SSL, names, *files], check=True).stdout
    for host in lab.hosts:
        sh(lab, host, "mkdir -p /etc/kubernetes/ssl; ln -s ssl /etc/kubernetes/pki")
        if not host.worker:
            sh(lab, host, f"mkdir -p {SSL}; base64 -d | tar -x -C {SSL}; chown -R daemon {SSL}", archive)
    for host in lab.nodes:
        for name, program in parts.etcd.items():
            shutil.copy(program, f"/proc/{lab.host_pid(host.name)}/root/usr/local/bin/{name}")
        for unit in CLUSTERS:
            write(lab, host, f"/etc/{unit}.env", _variables(lab, host, unit), "640")
            write(lab, host, f"{UNITS}/{unit}.service", _unit("/usr/local/bin/etcd", f"/etc/{unit}.env"))
        sh(lab, host, "systemctl daemon-reload; systemctl enable --now --no-block etcd etcd-events")
    for host in lab.nodes:
        sh(lab, host, "systemctl start etcd etcd-events; sed -i s/STATE=new/STATE=existing/ /etc/etcd*.env")
    client = {"caFile": "ca.pem", "certFile": f"node-{first.name}.pem", "keyFile": f"node-{first.name}-key.pem"}
    external = {key: f"{SSL}/{name}" for key, name in client.items()}
    overrides = {"etcd-servers-overrides": "/events#" + ";".join(f"https://{host.ip}:2383" for host in lab.nodes)}
    as_list = int(lab.spec["kubernetes"].split(".")[1]) >= 31
    return {
        "certificatesDir": "/etc/kubernetes/ssl",
        "etcd": {"external": {"endpoints": [f"https://{host.ip}:2379" for host in lab.nodes], **external}},
        "apiServer": {"extraArgs": [{"name": k, "value": v} for k, v in overrides.items()] if as_list else overrides},
    }


def operator_files(lab: Lab) -> dict[str, str]:
    admin = f"{SSL}/admin-{lab.nodes[0].name}"
    return {"etcd-ca.crt": f"{SSL}/ca.pem", "etcd-client.crt": f"{admin}.pem", "etcd-client.key": f"{admin}-key.pem"}


def member(host: Host) -> str:
    """The member's name, which is not the host's."""
    return f"etcd{host.name[1:]}"


def _variables(lab: Lab, host: Host, unit: str) -> str:
    (clients, peers), suffix = CLUSTERS[unit], unit.removeprefix("etcd")
    values = {
        "DATA_DIR": f"/var/lib/{unit}",
        "NAME": member(host) + suffix,
        "ADVERTISE_CLIENT_URLS": f"https://{host.ip}:{clients}",
        "LISTEN_CLIENT_URLS": f"https://{host.ip}:{clients},https://127.0.0.1:{clients}",
        **dict.fromkeys(("INITIAL_ADVERTISE_PEER_URLS", "LISTEN_PEER_URLS"), f"https://{host.ip}:{peers}"),
        "INITIAL_CLUSTER": ",".join(f"{member(one)}{suffix}=https://{one.ip}:{peers}" for one in lab.nodes),
        "INITIAL_CLUSTER_STATE": "new",
        "INITIAL_CLUSTER_TOKEN": f"k8s_{unit}",
        "ELECTION_TIMEOUT": "5000",
        "HEARTBEAT_INTERVAL": "250",
        "EXPERIMENTAL_INITIAL_CORRUPT_CHECK": "True",
    }
    own = f"{SSL}/member-{host.name}"
    tls = {"TRUSTED_CA_FILE": f"{SSL}/ca.pem", "CERT_FILE": f"{own}.pem", "KEY_FILE": f"{own}-key.pem"}
    values |= {
        side + key: value for side in ("", "PEER_") for key, value in {**tls, "CLIENT_CERT_AUTH": "true"}.items()
    }
    lines = [f"ETCD_{key}={value}" for key, value in values.items()]
    return "\n".join(["# etcd's settings", *lines, "", f"ETCDCTL_ENDPOINTS=https://127.0.0.1:{clients}", ""])


def _unit(command: str, variables: str = "") -> str:
    kind = f"Type=notify\nUser=root\nEnvironmentFile={variables}\nNotifyAccess=all\n" if variables else ""
    service = f"[Service]\n{kind}ExecStart={command}\nRestart=always\nRestartSec=10s\n"
    return f"[Unit]\nAfter=network.target\n\n{service}\n[Install]\nWantedBy=multi-user.target\n"


def control_plane_as_units(lab: Lab) -> None:
    """Replace the static pods on every host by units with the same flags, on continued lines."""
    for host in lab.api_hosts:
        for name in API_AND_CONTROLLERS:
            manifest = yaml.safe_load(sh(lab, host, f"cat /etc/kubernetes/manifests/{name}.yaml"))
            # Scenarios delete the lines of etcd's flags. None may be the last, or the one before continues too far.
            flags = sorted(manifest["spec"]["containers"][0]["command"][1:])
            write(lab, host, f"{UNITS}/{name}.service", _unit(" \\\n  ".join([f"/opt/kube/bin/{name}", *flags])))
            sh(lab, host, f"mkdir -p /opt/kube/bin; cp /proc/$(pidof -s {name})/exe /opt/kube/bin/{name}")
        sh(lab, host, "rm /etc/kubernetes/manifests/*; systemctl daemon-reload")
    for host in lab.api_hosts:
        pods = f"crictl pods --state ready | grep -E '{'|'.join(API_AND_CONTROLLERS)}'"
        sh(lab, host, f"while pkill -KILL -f '^kube-(api|con|sch)' || {pods}; do sleep 1; done")
        sh(lab, host, f"systemctl enable --now {' '.join(API_AND_CONTROLLERS)}")


def sh(lab: Lab, host: Host, text: str, given: str | None = None) -> str:
    return lab.exec(host.name, ["sh", "-ec", text], given, timeout=180, check=True).stdout


def write(lab: Lab, host: Host, path: str, text: str, mode: str = "644") -> None:
    sh(lab, host, f"install -D -m {mode} /dev/null {path}; cat > {path}", text)
