"""The type of the fixture `up`."""

from collections.abc import Callable

from tests.support.driver.lab import LabDriver

Up = Callable[..., LabDriver]
