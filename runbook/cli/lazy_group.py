"""Groups of verbs: one verb is one module or package, imported when it is typed."""

import functools
import importlib
import pkgutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar

import click

from runbook.base.suggestions import closest_word

HELPER_MODULES = {
    "colour",
    "confirm",
    "error_advice",
    "errors",
    "executable",
    "history_change",
    "lazy_group",
    "log_options",
    "login_options",
    "main",
    "name_completion",
    "object_options",
    "object_plans",
    "options",
    "output",
    "result",
    "syntax",
    "team_plan",
}
"""Modules in these packages that are not verbs."""


@functools.cache
def _find_verbs(folder: Path) -> frozenset[str]:
    modules = pkgutil.iter_modules([str(folder)])
    return frozenset(module.name.replace("_", "-") for module in modules if module.name not in HELPER_MODULES)


class LazyGroup(click.Group):
    """The verbs of one package. The first line of a verb's module is its summary."""

    sections: ClassVar[Mapping[str, Sequence[str]]] = {}
    """Headings of `--help` with their verbs, in order. Other verbs follow under "Commands"."""
    suggestions: ClassVar[Mapping[str, str]] = {}
    """Verbs of other programs, with the one that does the same here."""

    @property
    def package(self) -> str:
        """The package that defines the group."""
        return str(importlib.import_module(self.callback.__module__).__package__)

    @property
    def _folder(self) -> Path:
        return Path(__file__).parents[2].joinpath(*self.package.split("."))

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return all verbs, sorted by name."""
        return sorted(_find_verbs(self._folder))

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return the verb's command, or None if the verb is unknown."""
        if cmd_name not in self.list_commands(ctx):
            return None
        members = vars(importlib.import_module(f"{self.package}.{cmd_name}".replace("-", "_"))).values()
        return next(member for member in members if isinstance(member, click.Command) and member.name == cmd_name)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Return the verb. For an unknown one, the error names the verb that was probably meant."""
        typed_verb = args[0]
        known_verbs = self.list_commands(ctx)
        if typed_verb not in known_verbs and not typed_verb.startswith("-"):
            meant_verb = self._guess_verb(typed_verb.lower(), known_verbs)
            hint = f" Did you mean `{ctx.command_path} {meant_verb}`?" if meant_verb else ""
            ctx.fail(f"No such command: {typed_verb}.{hint}")
        return super().resolve_command(ctx, args)

    def _guess_verb(self, typed_verb: str, known_verbs: Sequence[str]) -> str | None:
        """Return the verb that the user probably meant; None if nothing is close.

        Other programs' verbs are candidates too, so that a typo of such a verb does not lead to one of ours that
        happens to look alike.
        """
        meanings = {verb: verb for verb in known_verbs} | {"help": "--help", **self.suggestions}
        completions = [verb for verb in known_verbs if verb.startswith(typed_verb)]
        if len(completions) == 1:
            return completions[0]
        return meanings.get(closest_word(typed_verb, meanings))

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Print the list in `--help` without importing any verb."""
        names = self.list_commands(ctx)
        unlisted = [name for name in names if not any(name in verbs for verbs in self.sections.values())]
        for heading, verbs in [*self.sections.items(), ("Commands", unlisted)]:
            if verbs:
                with formatter.section(heading):
                    formatter.write_dl([(name, self.read_summary(name)) for name in verbs])

    def read_summary(self, verb: str) -> str:
        """Return the first line of the verb's module."""
        module = self._folder / f"{verb}.py".replace("-", "_")
        if not module.exists():
            module = self._folder / verb / "__init__.py"
        with module.open(encoding="utf-8") as file:
            return file.readline().strip().strip('"').rstrip(".")
