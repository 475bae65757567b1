"""Where the time of a run went."""

from datetime import datetime
from itertools import pairwise


def measure_steps(journal) -> dict[str, float]:
    begins: dict[str, float] = {}
    for line in journal:
        begins.setdefault(line.get("step") or "start", end := datetime.fromisoformat(line["at"]).timestamp())
    return {step: later - at for (step, at), (_, later) in pairwise([*begins.items(), ("", end)])}


def seconds_by_step(journal) -> str:
    took = (f"{step} {seconds:.1f}" for step, seconds in measure_steps(journal).items())
    return f"seconds by step: {', '.join(took)}"


def began_at(journal, step) -> float:
    """When the first command of that step was sent, in seconds since 1970."""
    first = next(line for line in journal if line.get("step") == step and line["event"] == "begin")
    return datetime.fromisoformat(first["at"]).timestamp()


def seconds_by_command(journal, *steps) -> str:
    """A line for each command of these steps on each host, with its script and the end of its output."""
    begins, rows = {}, []
    for line in journal:
        if line.get("step") not in steps or line["event"] not in ("begin", "end"):
            continue
        command = line["host"], line["key"]
        if line["event"] == "begin":
            begins[command] = line
        elif begin := begins.get(command):
            took = datetime.fromisoformat(line["at"]) - datetime.fromisoformat(begin["at"])
            script = begin["action"].removeprefix("sh -c ").split()[0]
            output = line.get("said", "")[-80:]
            rows.append(f"  {line['step']} {script} {line['host']}: {took.total_seconds():.1f} {output}")
    return "\n".join(sorted(rows))
