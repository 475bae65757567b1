"""The labs on which the manual's tasks run."""

TEAM = "backups:team+drills:team"
LABS = {
    "install": {"nodes": 3},
    TEAM: {"nodes": 3},
    "backups+drills+restore:store": {"nodes": 1},
    "repair": {"nodes": 3},
    "repair:gone": {"nodes": 3},
    "repair:split": {"nodes": 3},
    "repair:renew": {"nodes": 1},
    "repair:revert": {"nodes": 1},
    "repair:readdress": {"nodes": 1},
    "undo+repair:replace": {"nodes": 3},
    "undo:until": {"nodes": 1},
    "restore": {"nodes": 3},
    "resume": {"nodes": 3},
    "other-clusters": {"nodes": 1, "api_hosts": 1},
    "other-clusters:fresh": {"nodes": 1},
    "other-clusters:salvage": {"nodes": 1},
}
"""The lab of each ``PAGE``, or of ``PAGE:STORY``. Parts that are joined by ``+`` are typed in turn on one lab."""
