"""Move control planes to other addresses: the actions that a repair and a restore share, and the restore's steps."""
