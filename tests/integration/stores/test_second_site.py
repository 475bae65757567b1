"""rclone copies a store from a directory to S3 and back, and each copy restores the same data."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.integration.stores.conftest import Site
from tests.support.shipped_logs import History
from tests.unit.backup.test_second_site import documented_commands

pytestmark = [pytest.mark.stores, pytest.mark.skipif(not shutil.which("rclone"), reason="rclone is not installed")]


def rclone_environment(endpoint: str) -> dict[str, str]:
    return os.environ | {
        "RCLONE_CONFIG": os.devnull,
        "RCLONE_S3_PROVIDER": "Other",
        "RCLONE_S3_ENDPOINT": endpoint,
        "RCLONE_S3_ACCESS_KEY_ID": os.environ["AWS_ACCESS_KEY_ID"],
        "RCLONE_S3_SECRET_ACCESS_KEY": os.environ["AWS_SECRET_ACCESS_KEY"],
        "RCLONE_S3_NO_CHECK_BUCKET": "true",
    }


def test_a_signed_store_with_a_log_survives_the_way_there_and_back(aws: Site, tmp_path: Path) -> None:
    history = History(tmp_path)
    history.save(9)
    history.ship(history.save(5), [4, 3, 2])
    expected = history.restore(history.plan(**history.signed))
    place = aws.place()
    remote = place.url.replace("s3://", ":s3:")
    for source, target in ((history.shelf.path, remote), (remote, tmp_path / "back")):
        copy = ["rclone", "copy", str(source), str(target)]
        subprocess.run(copy, env=rclone_environment(place.endpoint), check=True)
    for url, access in ((place.url, {"store": {"endpoint": place.endpoint}}), ((tmp_path / "back").as_uri(), {})):
        plan = history.plan(f"{url}?latest", **history.signed, **access)
        listed = history.json(plan, "--max-age=3h")
        assert history.restore(plan) == (listed["latest_source"], listed["restorable"]["latest"]) == expected


def test_the_documented_commands_keep_overwritten_files_in_a_bucket(aws: Site, tmp_path: Path) -> None:
    history = History(tmp_path)
    history.ship(history.save(5), [4, 3, 2])
    originals = {file.name: file.read_bytes() for file in history.shelf.path.iterdir()}
    place = aws.place()

    def run(commands: str) -> None:
        commands = commands.replace("main:backups/prod", str(history.shelf.path))
        commands = commands.replace("offsite:backups", place.url.replace("s3://", ":s3:"))
        subprocess.run(["sh", "-c", commands], cwd=tmp_path, env=rclone_environment(place.endpoint), check=True)

    run(documented_commands("backups.md", "--backup-dir"))
    for file in history.shelf.path.iterdir():
        file.write_bytes(b"damaged")
    run(documented_commands("backups.md", "--backup-dir"))
    run(documented_commands("reference/stores-and-ssh.md", "--ignore-existing"))
    assert {file.name: file.read_bytes() for file in (tmp_path / "recovered").iterdir()} == originals
