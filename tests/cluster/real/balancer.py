"""The load balancer in front of the API servers: passes each connection to the first of them that takes it.

Run in the operator's network as `python -m tests.cluster.real.balancer PORT ADDRESS…`. Several hosts connect at once,
and one that is off answers nothing, not even a refusal: so each try is short, and a server that did not answer waits
its turn.
"""

import asyncio
import contextlib
import sys
import time

TRY, REST = 0.5, 3.0
"""Seconds for one connection attempt, and until a server that did not take one is tried before the others again."""


class Balancer:
    """One port; `servers` are tried in turn."""

    def __init__(self, port: int, servers: list[str]) -> None:
        self.port, self.servers = port, servers
        self.resting: dict[str, float] = {}
        self.turn = 0

    def order(self) -> list[str]:
        """Whom to try: round robin, with those last that did not answer just now."""
        self.turn += 1
        start = self.turn % len(self.servers)
        turned = self.servers[start:] + self.servers[:start]
        return sorted(turned, key=lambda server: self.resting.get(server, 0) > time.monotonic())

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """One client's connection."""
        for server in self.order():
            try:
                async with asyncio.timeout(TRY):
                    answers, asks = await asyncio.open_connection(server, self.port)
            except OSError:  # TimeoutError is one too
                self.resting[server] = time.monotonic() + REST
                continue
            async with asyncio.TaskGroup() as both:
                both.create_task(passed(reader, asks))
                both.create_task(passed(answers, writer))
            return
        writer.close()


async def passed(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy until one side has ended, and then end the other."""
    with contextlib.suppress(OSError):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
    writer.close()


async def main(port: int, servers: list[str]) -> None:
    """Serve until killed."""
    server = await asyncio.start_server(Balancer(port, servers).serve, "0.0.0.0", port)  # noqa: S104 - the lab's own
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1]), sys.argv[2:]))
