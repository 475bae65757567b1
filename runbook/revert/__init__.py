"""Bring objects back through the Kubernetes API: `history`, `revert` and `undelete`.

``changes`` finds a mistake in the log, and ``preparation`` reads and saves the objects as they were before it.
``objects`` has the rules about what goes back, and how. ``steps`` and ``checks`` make up the run, and ``extension``
plugs all of that into the flow.
"""
