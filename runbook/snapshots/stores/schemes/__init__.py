"""The kinds of stores. A module ``webdav.py`` would open URLs that begin with ``webdav://``.

Each module has ``open_store(place, hosts, tell)``. ``hosts`` is the plan with the hosts for ``host://NODE/DIR``, or
None. ``tell`` is called if a store is silent for long.
"""
