"""``python -m tools.etcd_series SERIES``: build that etcd, with conda-forge's Go on a machine without one."""

import sys

from runbook.lab import etcdbuild
from runbook.lab.errors import MissingProgram
from tools import condaforge

if __name__ == "__main__":
    try:
        condaforge.provide_go()
    except MissingProgram as missing:
        sys.exit(str(missing))
    sys.exit(etcdbuild.main())
