"""The procedure of a restore on hosts whose addresses have changed."""

from dataclasses import replace

from runbook.restore.moving.steps import ROLLBACK_STEPS, STEPS
from runbook.restore.procedure import NEW_ADDRESSES_NAME, PROCEDURE

AT_NEW_ADDRESSES = replace(PROCEDURE, name=NEW_ADDRESSES_NAME, steps=STEPS, rollback_steps=ROLLBACK_STEPS)
