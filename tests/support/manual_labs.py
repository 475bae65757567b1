"""The labs on which the manual's tasks run."""

LABS = {
    "install": {"nodes": 3},
    "incident": {"nodes": 3},
    "incident:gone": {"nodes": 3},
    "incident:split": {"nodes": 3},
    "restore": {"nodes": 3},
    "restore:until": {"nodes": 1},
    "resume": {"nodes": 3},
    "repairs": {"nodes": 3},
    "repairs:renew": {"nodes": 1},
    "repairs:revert": {"nodes": 1},
    "repairs:readdress": {"nodes": 1},
    "backups": {"nodes": 1},
    "team": {"nodes": 3},
    "other-clusters": {"nodes": 1, "api_hosts": 1},
    "other-clusters:fresh": {"nodes": 1},
    "other-clusters:salvage": {"nodes": 1},
}
"""The lab of each page, or of ``PAGE:STORY``."""
