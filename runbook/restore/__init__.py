"""The steps and checks of a restore, as pure data.

``procedure`` puts the ``steps`` in order, and ``check_lists`` lists the ``checks``. ``fresh_hosts`` and ``moving`` have
the steps for new machines and for new addresses.
"""
