"""The makers' own releases, from a server on the loopback. No test reaches the real ones."""

import functools
import hashlib
import http.server
import tarfile
import threading
from dataclasses import replace

import pytest

from runbook.lab.demo import programs
from runbook.lab.errors import MissingProgram


def not_debian(_cache):
    raise MissingProgram("this is not Debian")


@pytest.fixture
def published(tmp_path, monkeypatch):
    """Return a function that gives a release the URL and the checksum of a file in tmp_path."""
    monkeypatch.setenv("RUNBOOK_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    for name in ("etcd", "etcdctl", "etcdutl", "kubectl"):
        (tmp_path / name).write_text(f"I am {name}")
    with tarfile.open(tmp_path / "etcd-v3.5.21-linux-arm64.tar.gz", "w:gz") as archive:
        for name in programs.ETCD.programs:
            archive.add(tmp_path / name, f"etcd-v3.5.21-linux-arm64/{name}")
        archive.add(tmp_path / "kubectl", "etcd-v3.5.21-linux-arm64/Documentation/etcd")

    def publish(release):
        name = release.url.rpartition("/")[2]
        sha256 = hashlib.sha256((tmp_path / name.format(architecture="arm64")).read_bytes()).hexdigest()
        return replace(release, url=f"http://127.0.0.1:{server.server_port}/{name}", sha256={"arm64": sha256})

    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield publish
        server.shutdown()


@pytest.mark.parametrize("release", [programs.ETCD, programs.KUBECTL], ids=["etcd", "kubectl"])
def test_a_release_is_downloaded_once(release, published, tmp_path):
    release = published(release)
    found = programs.obtain(release, not_debian, tmp_path / "spare")
    assert {name: path.read_text() for name, path in found.items()} == {n: f"I am {n}" for n in release.programs}
    assert programs.obtain(release, lambda _: pytest.fail("the cache was not used"), tmp_path / "spare") == found


@pytest.mark.parametrize(("fault", "named"), [("changed", "SHA-256"), ("gone", "Install kubectl"), ("cpu", "s390x")])
def test_a_failed_download_is_named_and_leaves_nothing(fault, named, published, tmp_path, monkeypatch):
    release = published(programs.KUBECTL)
    if fault == "changed":
        (tmp_path / "kubectl").write_text("something else")
    elif fault == "gone":
        (tmp_path / "kubectl").unlink()
    else:
        monkeypatch.setattr("platform.machine", lambda: "s390x")
    with pytest.raises(MissingProgram, match=named):
        programs.obtain(release, not_debian, tmp_path / "spare")
    assert [path.name for path in (tmp_path / "cache").iterdir()] == [".lock"]


def test_without_a_cache_the_demo_keeps_the_programs_itself(published, tmp_path):
    (tmp_path / "cache").touch()
    found = programs.obtain(published(programs.KUBECTL), not_debian, tmp_path / "spare")
    assert found["kubectl"].is_relative_to(tmp_path / "spare")
