"""Ask a host about its operating system."""

import time

from runbook.base.redaction import redact
from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, parse_digits, short_repr
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records.machine import MachineFacts, clock_offset
from runbook.control_plane.supervisors.observing import parse_rows
from runbook.hosts.commands import read_only_script
from runbook.plan.network_address import parse_ip_address

READ_MACHINE_SCRIPT = Script("survey.MACHINE", load(__file__, "virtual_ips") + load(__file__, "machine"))


def _collect(_visit: Visit) -> Collecting[MachineFacts]:
    before = time.time()
    answer = (yield {"machine": read_only_script(READ_MACHINE_SCRIPT)})["machine"]
    values = {kind: tuple(map(printable, lines)) for kind, lines in parse_rows(answer.out).items()}
    first_values = {kind: lines[0] for kind, lines in values.items()}
    seconds, _, fraction = first_values.get("now", "").partition(".")
    now = parse_digits(seconds)
    if now is None:
        raise ParseError(f"`date` printed {short_repr(seconds)}" if seconds else answer.tail(1) or error_of(answer))
    nanoseconds = parse_digits(fraction)
    if nanoseconds is None:  # BusyBox has none, so its time is rounded down
        before -= 1
        nanoseconds = 0
    return MachineFacts(
        hostname=first_values.get("hostname", ""),
        addresses=values.get("address", ()),
        clock=clock_offset(now + nanoseconds / 10 ** len(fraction[:20]), before, time.time()),
        memory=1024 * (parse_digits(first_values.get("MemTotal:", "")) or 0),
        memory_available=1024 * (parse_digits(first_values.get("MemAvailable:", "")) or 0),
        swap_on=values.get("swap", ()),
        swap_at_boot=() if "swap-masked" in values else values.get("fstab", ()),
        kernel_log=None if "unread" in values else tuple(map(redact, values.get("kernel", ()))),
        keepalived_ips=tuple(word for word in values.get("keepalived", ()) if parse_ip_address(word)),
        kube_vip_addresses=tuple(" ".join(values.get("kube-vip", ())).replace(",", " ").split()),
    )


MACHINE = Collector("machine", "the operating system", Cost.LOCAL, _collect)
