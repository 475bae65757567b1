"""The one thing about the build that pyproject.toml cannot say."""

import shutil

from setuptools import setup
from setuptools.command.build import build


class CleanBuild(build):
    """Start with an empty build directory: setuptools would pack the modules that an earlier version left there."""

    def run(self) -> None:
        """Remove the copy of the package from the last build, then build."""
        shutil.rmtree(f"{self.build_lib}/runbook", ignore_errors=True)
        super().run()


setup(cmdclass={"build": CleanBuild})
