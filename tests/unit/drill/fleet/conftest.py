from tests.unit.drill.conftest import drills

__all__ = ["drills"]
