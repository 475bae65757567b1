"""Ceph's S3 gateway on loopback, with one monitor and one OSD that keeps its data in memory."""

import json
import os
import subprocess
import uuid
from pathlib import Path

from tests.integration.stores import building
from tests.integration.stores.servers import S3, free_port

NEW_OSD = """import rados, sys
cluster = rados.Rados(conffile=sys.argv[1])
cluster.connect()
sys.exit(cluster.mon_command(sys.argv[2], b"")[0])"""


class Ceph(S3):
    """Debian 13's programs, run with that release's own loader and libraries."""

    startup = 240.0

    def install(self) -> Path:
        return building.ceph()

    def settings(self) -> dict[str, str]:
        python = {"PYTHONHOME": f"{self.program}/usr", "PYTHONPATH": f"{self.program}/usr/lib/python3/dist-packages"}
        return {"CEPH_CONF": str(self.room / "ceph.conf"), **python}

    def commands(self) -> list[list[str]]:
        return [self._argv("radosgw", "-f")]

    def start(self) -> None:
        cluster, osd, monitor = str(uuid.uuid4()), str(uuid.uuid4()), f"v2:127.0.0.1:{free_port()}"
        self._configure(cluster, monitor)
        try:
            self._run("monmaptool", "--create", "--fsid", cluster, "--addv", "a", f"[{monitor}]", f"{self.room}/map")
            self._run("ceph-mon", "-i", "a", "--mkfs", "--monmap", f"{self.room}/map")
            self.spawn(self._argv("ceph-mon", "-i", "a", "-f"))
            self._run(
                "python3", "-c", NEW_OSD, f"{self.room}/ceph.conf", json.dumps({"prefix": "osd new", "uuid": osd})
            )
            self._run("ceph-osd", "-i", "0", "--mkfs", "--osd-uuid", osd)
            self.spawn(self._argv("ceph-osd", "-i", "0", "-f"))
            keys = ("--access-key", self.keys[0], "--secret", self.keys[1])
            self._run("radosgw-admin", "user", "create", "--uid", "tests", "--display-name", "tests", *keys)
        except BaseException:
            self.kill()
            raise
        super().start()

    def _configure(self, cluster: str, monitor: str) -> None:
        for name in ("mon", "osd"):
            (self.room / name).mkdir()
        plugins = next(self.program.glob("usr/lib/**/erasure-code")).parent
        settings = {
            "fsid": cluster,
            "mon_host": monitor,
            **dict.fromkeys(("public_addr", "cluster_addr"), "127.0.0.1"),
            **{f"auth_{who}_required": "none" for who in ("cluster", "service", "client")},
            "ms_mon_client_mode": "crc",
            **dict.fromkeys(("run_dir", "crash_dir", "rgw_data"), self.room),
            "admin_socket": '""',
            "log_file": self.room / "$name.log",
            "mon_cluster_log_file": self.room / "cluster.log",
            "mon_data": self.room / "mon",
            "mon_data_avail_crit": 1,
            "osd_data": self.room / "osd",
            "osd_objectstore": "memstore",
            **{f"osd_pool_default_{what}": 1 for what in ("size", "pg_num", "pgp_num")},
            "osd_crush_chooseleaf_type": 0,
            "plugin_dir": plugins,
            "erasure_code_dir": plugins / "erasure-code",
            "osd_class_dir": next(self.program.glob("usr/lib/**/rados-classes")),
            "rgw_frontends": f"beast endpoint=127.0.0.1:{self.port}",
            "rgw_thread_pool_size": 8,
        }
        (self.room / "ceph.conf").write_text("[global]\n" + "".join(f"{k} = {v}\n" for k, v in settings.items()))

    def _argv(self, name: str, *words: str) -> list[str]:
        loader = next(self.program.glob("usr/lib/*-linux-gnu/ld-linux*"))
        libraries = (loader.parent, loader.parent / "ceph", self.program / "usr/lib", self.program / "usr/lib/ceph")
        return [str(loader), "--library-path", ":".join(map(str, libraries)), f"{self.program}/usr/bin/{name}", *words]

    def _run(self, name: str, *words: str) -> None:
        env = os.environ | self.settings()
        done = subprocess.run(self._argv(name, *words), env=env, capture_output=True, timeout=self.startup, check=False)
        if done.returncode:
            raise RuntimeError(f"{name} failed: {done.stderr[-600:]!r}")
