"""Run a drill."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from runbook.base.errors import RepeatCommand, Unverified
from runbook.base.formats import first_event
from runbook.base.text import as_json, printable, visible
from runbook.cli.error_advice import add_advice
from runbook.cli.options import ENDPOINT, IDENTITY, OUTPUT, REGION
from runbook.cli.snapshot.output import print_notice
from runbook.drill import run as drills
from runbook.drill.evidence import pages
from runbook.drill.game_day import game, score
from runbook.drill.plan import drill_for_argument, store_url_of
from runbook.drill.record import Json
from runbook.plan.cron import longest_gap
from runbook.plan.drill_plan import LEVELS

PATH = click.Path(path_type=Path)


@click.command(epilog="Example: runbook drill run drill.yaml --level api")
@click.argument("source", metavar="[PLAN|URL]", default="drill.yaml")
@click.option(
    "--level", type=click.Choice(LEVELS), help="How thorough the drill is. Default: the plan's level, or else data."
)
@click.option("--etcd", type=PATH, metavar="DIR", help="Directory with etcd, etcdctl and etcdutl.")
@click.option("--apiserver", type=PATH, help="A real kube-apiserver, for the levels api and cluster.")
@click.option("--encryption-config", type=PATH, help="The cluster's EncryptionConfiguration, to read Secrets.")
@click.option(
    "--sign",
    type=PATH,
    help="The Ed25519 SSH key that signs the evidence. Default: a key that runbook creates on this machine.",
)
@click.option("--evidence", metavar="STORE", help="Where the evidence goes. Default: next to the snapshot.")
@click.option(
    "--scheduled",
    is_flag=True,
    help=(
        "Record in the evidence that drills are due as often as spec.schedule.cron says, or else daily. "
        "A drill plan that has spec.schedule does not need this option."
    ),
)
@click.option(
    "--game-day",
    is_flag=True,
    help=(
        "Practise a recovery: get a lab with this data and a fault that you must find, and a score sheet at the end."
    ),
)
@click.option(
    "--seed",
    type=click.IntRange(0),
    metavar="N",
    help="A number that selects the game day's fault. The same number gives the same fault. Default: random.",
)
@IDENTITY
@ENDPOINT
@REGION
@OUTPUT
@click.pass_context
def run(ctx: click.Context, /, source: str, endpoint: str, region: str, output: str, **settings: Any) -> None:
    """Restore a snapshot on this machine, check the result, and write signed evidence. No real host is contacted.

    Give a drill plan (default: drill.yaml), a snapshot file, STORE/NAME or STORE?latest=verified. If you give a backup
    plan, the drill restores the newest data in its store, including the shipped log.

    There are three levels, and each includes the levels before it. At the level `data`, a throwaway etcd serves the
    snapshot. At `api`, a real kube-apiserver reads every kind of object. At `cluster`, the whole restore runs on a lab,
    and is killed and resumed once. The level `cluster` needs root.

    A game day is an exercise: runbook breaks a lab, and opens a shell in which you recover it. It needs root, and
    writes no evidence. It ends with exit code 7 if the lab has not recovered.

    Exit codes: 0 the drill passed · 3 it failed · 7 the snapshot was restored, but a target was missed · 8 a store or a
    program was not available.
    """
    game_day = settings.pop("game_day")
    seed = settings.pop("seed")
    _require_compatible_options(game_day, seed, settings)
    settings["evidence"] = settings["evidence"] and store_url_of(settings["evidence"])
    drill = drill_for_argument(source, print_notice)
    if settings.pop("scheduled"):
        drill = replace(drill, interval=longest_gap(drill.schedule.cron))
    store = replace(drill.store, endpoint=endpoint or drill.store.endpoint, region=region or drill.store.region)
    drill = replace(drill, store=store, **{name: value for name, value in settings.items() if value})

    def emit(event: dict[str, Any]) -> None:
        if output == "text":
            print_notice(printable(event["message"]))
            return
        if not ctx.meta.get("streaming"):
            ctx.meta["streaming"] = True
            click.echo(as_json(first_event()))
        click.echo(as_json(event))

    if game_day:
        _show_score(game.play(drill, seed, emit, print_notice), emit, output)
        return
    outcome = drills.run(drill, emit, print_notice)
    result = outcome.statement["predicate"]
    error = outcome.error
    if error:
        add_advice(error, RepeatCommand.unchanged(), "after fixing the cause")
        error.is_reported = True
    if output == "json":
        exit_fields = error.document() if error else {"exit_code": 0, "error": None}
        emit(
            {
                "event": "result",
                "message": pages.title(result),
                "evidence": outcome.evidence,
                "drill": result,
                **exit_fields,
            }
        )
    else:
        click.echo(visible(_format_summary(result, outcome.evidence)))
    if error:
        raise error


def _require_compatible_options(game_day: bool, seed: int | None, settings: dict[str, Any]) -> None:
    if seed is not None and not game_day:
        raise click.UsageError("--seed needs --game-day")
    for name in ("level", "apiserver", "sign", "evidence", "scheduled"):
        if game_day and settings[name]:
            raise click.UsageError(f"--game-day and --{name} cannot be used together")


def _show_score(score_sheet: Json, emit: Callable[[Json], None], output: str) -> None:
    error = None
    if not score_sheet["recovered"]:
        error = Unverified(score.title(score_sheet), reference="game-day-not-recovered")
        add_advice(error, RepeatCommand.changing({"--seed": str(score_sheet["seed"])}), "plays the same fault again")
        error.is_reported = True
    if output == "json":
        exit_fields = error.document() if error else {"exit_code": 0, "error": None}
        emit({"event": "result", "message": score.title(score_sheet), "game_day": score_sheet, **exit_fields})
    else:
        click.echo(visible(score.format_sheet(score_sheet)))
    if error:
        raise error


def _format_summary(result: dict[str, Any], evidence: str) -> str:
    rows = {
        "Data age:": pages.format_seconds(result["rpo_seconds"]),
        "Recovery time:": pages.format_seconds(result["rto_seconds"]),
    }
    if result["failure"]:
        rows.clear()
    rows["Evidence:"] = evidence or "not stored"
    return "\n".join([pages.title(result), *(f"{label:15}{text}" for label, text in rows.items())])
