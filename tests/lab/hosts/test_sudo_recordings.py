"""With a real sudo that records input and output, the recordings get no Secret and no key."""

import base64
import contextlib
import io
import json
import re
import secrets
import tarfile
import zlib
from dataclasses import dataclass

import pytest
import yaml
import zstandard

from tests.lab import systems
from tests.lab.console import sh
from tests.support.driver.lab import LabDriver

pytestmark = [pytest.mark.lab, pytest.mark.long]
RECORDINGS = "/var/log/sudo-io"
UNPACKERS = {
    b"\x1f\x8b\x08": lambda: zlib.decompressobj(wbits=31),
    b"\x28\xb5\x2f\xfd": lambda: zstandard.ZstdDecompressor().decompressobj(),
}


def decode_layers(data, depth=2):
    """Yield the data, and all that is compressed or in base64 within it."""
    yield data
    if not depth:
        return
    for magic, make_unpacker in UNPACKERS.items():
        for match in re.finditer(re.escape(magic), data):
            with contextlib.suppress(zlib.error, zstandard.ZstdError):
                yield from decode_layers(make_unpacker().decompress(data[match.start() :]), depth - 1)
    for text in re.findall(rb"(?:[A-Za-z0-9+/]{60,}={0,2}\n?)+", data):
        with contextlib.suppress(ValueError):
            yield from decode_layers(base64.b64decode(text), depth - 1)


@dataclass
class Site:
    """A cluster whose login needs a recording sudo. ``values`` are what no recording may have, by name."""

    responder: LabDriver
    values: dict[str, bytes]

    def type(self, *words, code=0):
        return self.responder.runbook(*words, code=code, cwd=self.responder.home)

    def put_secret(self, name):
        value = secrets.token_hex(12)
        metadata = {"name": name, "namespace": "default"}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"x": value}}
        self.responder.put(f"/registry/secrets/default/{name}", json.dumps(secret))
        self.values[name] = value.encode()

    def get_secret(self, host, name):
        return json.loads(self.responder.get(host, f"/registry/secrets/default/{name}"))["data"]["x"].encode()

    def init_backup(self, code=0):
        lab = self.responder.lab
        hosts = [f"--host=ops@{node.ip}" for node in lab.nodes]
        login = (f"--identity-file={lab.identity}", f"--known-hosts-file={lab.known_hosts}")
        files = (f"--store={self.responder.home}/store", "--key=backup.key", "--metrics=metrics", "-o", "backup.yaml")
        return self.type("init", "--kind=backup", "--name=prod", *hosts, *login, *files, code=code)

    def read_recordings(self):
        for node in self.responder.lab.nodes:
            archive = self.responder.lab.exec_bytes(node.name, ["tar", "-c", RECORDINGS], b"", 120).stdout
            with tarfile.open(fileobj=io.BytesIO(archive)) as files:
                for file in files:
                    if file.name.endswith(("/stdin", "/stdout", "/stderr")):
                        stream = files.extractfile(file).read()
                        yield zlib.decompressobj(wbits=31).decompress(stream)

    def find_leaks(self):
        layers = (layer for recording in self.read_recordings() for layer in decode_layers(recording))
        return {name for layer in layers for name, value in self.values.items() if value in layer}


@pytest.fixture
def make_site(fresh_lab, tmp_path, monkeypatch):
    def make(*system_names):
        lab = fresh_lab(nodes=len(system_names), layers=[systems.layer(name) for name in system_names])
        lab.fill(objects=20, mb=5)
        for node in lab.nodes:
            sh(lab, node.name, "echo Defaults log_input, log_output >> /etc/sudoers")
        monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(tmp_path / "backup.key"))
        key_line = sh(lab, "m1", "sed -n 2p /etc/kubernetes/pki/ca.key").strip()
        site = Site(LabDriver(lab, tmp_path), {"the CA's key": key_line.encode()})
        site.put_secret("saved")
        return site

    return make


def test_backups_a_restore_and_a_rollback_leave_no_secret_in_the_recordings(make_site):
    site = make_site("old", "debian", "gnu")  # sudo-rs records nothing
    site.init_backup()
    site.type("snapshot", "save", "backup.yaml")
    assert site.find_leaks() == set()

    site.type("snapshot", "follow", "backup.yaml", "--once")
    site.put_secret("followed")
    site.type("snapshot", "follow", "backup.yaml", "--once")
    assert site.find_leaks() == set()

    site.put_secret("lost")
    lab = site.responder.lab
    login = {"user": "ops", "identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts)}
    plan = site.responder.write_plan(ssh=login, snapshot={"from": f"file://{site.responder.home}/store?latest"})
    assert "sudo records" not in site.type("run", plan, "--yes").stderr
    for node in lab.nodes:
        assert site.get_secret(node.name, "followed") == site.values["followed"]
    site.type("rollback", "--discard-writes")
    assert site.get_secret("m1", "lost") == site.values["lost"]
    (journal,) = site.responder.home.glob("state/runs/*/journal.jsonl")
    assert "cannot read" not in journal.read_text()  # two disks out of three would do for the rollback
    assert site.find_leaks() == set()
    assert any(b"snapshot save" in recording for recording in site.read_recordings())


def test_a_plain_store_on_a_host_leaves_no_secret_in_the_recordings(make_site):
    site = make_site("old")
    site.init_backup()
    plan = yaml.safe_load((site.responder.home / "backup.yaml").read_text())
    spec = {key: plan["spec"][key] for key in ("nodes", "ssh")} | {"store": {"url": "host://m1/var/backups/etcd"}}
    spec["compress"] = False  # so that grep can find the Secret in the store
    (site.responder.home / "plain.yaml").write_text(yaml.safe_dump(plan | {"spec": spec}))
    sh(site.responder.lab, "m1", "mkdir -p /var/backups/etcd")
    site.type("snapshot", "save", "plain.yaml")
    sh(site.responder.lab, "m1", f"grep -rqa {site.values['saved'].decode()} /var/backups/etcd")
    assert site.find_leaks() == set()


def test_a_host_that_cannot_encrypt_fails_init_and_save_but_not_a_restore(make_site):
    site = make_site("debian")
    lab = site.responder.lab
    site.init_backup()
    # As OpenSSL 1.0, which has no -pbkdf2.
    old_openssl = b'#!/bin/sh\n[ "$1" != enc ] && exec /usr/bin/openssl "$@"\n'
    sh(lab, "m1", "install /dev/stdin /usr/local/bin/openssl", old_openssl)
    assert "sudo-records-secrets" in site.type("snapshot", "save", "backup.yaml", code=3).stderr
    assert site.find_leaks() == {"saved", "the CA's key"}

    (site.responder.home / "backup.yaml").unlink()
    assert "sudo-records-secrets" in site.init_backup(code=3).stderr
    assert not (site.responder.home / "backup.yaml").exists()

    site.put_secret("lost")
    login = {"user": "ops", "identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts)}
    plan = site.responder.write_plan(ssh=login, snapshot={"from": f"file://{site.responder.home}/store?latest"})
    assert "sudo records" in site.type("run", plan, "--yes").stderr
    assert site.get_secret("m1", "saved") == site.values["saved"]
    assert site.responder.get("m1", "/registry/secrets/default/lost") == ""

    site.type("finish", "--yes")
    sh(lab, "m1", "rm /usr/local/bin/openssl")
    site.init_backup()
    site.type("snapshot", "save", "backup.yaml")
