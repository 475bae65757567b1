"""The program that ``ssh`` starts to ask a question. It passes the question to :mod:`runbook.hosts.prompts`.

Arguments: the socket, and the question. It is run as a file, and imports nothing of runbook.
"""

import json
import os
import socket
import sys


def main() -> int:
    """Print the answer; return 1 if there is none."""
    question = {"text": " ".join(sys.argv[2:]), "kind": os.environ.get("SSH_ASKPASS_PROMPT", ""), "by": os.getppid()}
    try:
        with socket.socket(socket.AF_UNIX) as sock:
            sock.connect(sys.argv[1])
            sock.sendall(json.dumps(question).encode() + b"\n")
            with sock.makefile("rb") as answers:
                answer = answers.readline()
    except OSError:
        return 1
    sys.stdout.buffer.write(answer)
    return 0 if answer else 1


if __name__ == "__main__":
    sys.exit(main())
