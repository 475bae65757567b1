"""The SSH servers of the demo's hosts: ``python -m runbook.lab.demo.ssh_server FILE``, with a JSON list of `Settings`.

A server takes one key, and runs commands. It has no password, terminal, forwarding or subsystem. OpenSSH's server is
often missing, and would start the user's own login shell.
"""

import contextlib
import io
import json
import logging
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import paramiko
from paramiko import common

BLOCK = 32768


@dataclass(frozen=True)
class Settings:
    """One host's server."""

    address: str
    port: int
    host_key: str
    authorized: str
    """The only public key that may log in, in base64."""
    process: dict[str, Any]
    """The options of `subprocess` for a command: its environment, directory and user."""


class _Login(paramiko.ServerInterface):
    def __init__(self, settings: Settings) -> None:
        self._settings = settings

    def get_allowed_auths(self, username: str) -> str:
        return "publickey"

    def check_auth_publickey(self, username: str, key: paramiko.PKey) -> int:
        return common.AUTH_SUCCESSFUL if key.get_base64() == self._settings.authorized else common.AUTH_FAILED

    def check_channel_request(self, kind: str, chanid: int) -> int:
        return common.OPEN_SUCCEEDED if kind == "session" else common.OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        _in_thread(self._run, channel, command)
        return True

    def _run(self, channel: paramiko.Channel, command: bytes) -> None:
        pipes: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        shell = subprocess.Popen(["/bin/sh", "-c", command], start_new_session=True, **pipes, **self._settings.process)
        _in_thread(_feed, channel, shell.stdin)
        errors = _in_thread(_drain, shell.stderr, channel.sendall_stderr)
        _drain(cast("io.BufferedReader", shell.stdout), channel.sendall)
        errors.join()
        code = shell.wait()
        with contextlib.suppress(OSError, EOFError):
            channel.send_exit_status(code if code >= 0 else 128 - code)
            # The client closes the channel. Our close could overtake Paramiko's confirmation of a quick command.
            channel.shutdown_write()


def _feed(channel: paramiko.Channel, pipe: io.BufferedWriter) -> None:
    with contextlib.suppress(OSError, EOFError), pipe:
        while block := channel.recv(BLOCK):
            pipe.write(block)
            pipe.flush()


def _drain(pipe: io.BufferedReader, send: Callable[[bytes], None]) -> None:
    with contextlib.suppress(OSError, EOFError), pipe:
        while block := pipe.read1(BLOCK):
            send(block)


def _in_thread(work: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=args)
    thread.start()
    return thread


def _serve(settings: Settings) -> None:
    key = paramiko.Ed25519Key(file_obj=io.StringIO(settings.host_key))
    with socket.create_server((settings.address, settings.port)) as listener:
        while True:
            connection, _ = listener.accept()
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            transport = paramiko.Transport(connection)
            transport.add_server_key(key)
            transport.start_server(threading.Event(), _Login(settings))


def main(file: str) -> None:
    """Serve until killed."""
    logging.getLogger("paramiko").addHandler(logging.NullHandler())
    threads = [_in_thread(_serve, Settings(**values)) for values in json.loads(Path(file).read_text())]
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    main(sys.argv[1])
